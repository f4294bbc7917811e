// The theme follows the system's, until the user chooses the other one.

const KEY = 'quern theme';
const root = document.documentElement;
const systemIsDark = matchMedia('(prefers-color-scheme: dark)');

// Applies the stored choice, and returns a function that switches the theme. `changed()` is called after each change.
export function startTheme(changed) {
  try {
    root.style.colorScheme = localStorage.getItem(KEY) ?? '';
  } catch {
    // The browser forbids storage, so a choice lasts until the page is reloaded.
  }
  systemIsDark.addEventListener('change', changed);
  return () => {
    const system = systemIsDark.matches ? 'dark' : 'light';
    const wanted = (root.style.colorScheme || system) === 'dark' ? 'light' : 'dark';
    root.style.colorScheme = wanted === system ? '' : wanted;
    changed();
    try {
      localStorage.setItem(KEY, root.style.colorScheme);
    } catch {
      // As above.
    }
  };
}
