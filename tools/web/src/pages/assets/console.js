// The script of the console. Each module finds its elements by their attributes.

import "./charts.js";
import "./controls.js";
import "./jump.js";
import "./keys.js";
import "./live.js";
import "./previews.js";
import "./records.js";
