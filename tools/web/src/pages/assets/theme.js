// Applies the chosen theme. This is no module, so that it runs before the page is painted.

try {
  const theme = localStorage.getItem("theme");
  if (theme) document.documentElement.dataset.theme = theme;
} catch {
  // Without storage, the theme follows the system.
}
