// The script of the console. Each module finds its elements by their attributes.

// It restores the fields that the other modules read.
import "./forms.js";

import "./charts.js";
import "./controls.js";
import "./jump.js";
import "./keys.js";
import "./live.js";
import "./previews.js";
import "./records.js";
