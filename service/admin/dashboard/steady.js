// Keeps the page still under the pointer. A click is lost, or opens another row, if the rows move before it has ended.

const AIMING_MS = 600;

// Returns a function that calls `redraw` at once, or else when the user has aimed at a row or has ended a click.
export function steadily(redraw) {
  let isPressed = false;
  let aimedAt = -Infinity;
  let isDue = false;

  const flush = () => {
    if (!isDue || isPressed) return;
    isDue = false;
    redraw();
  };
  const release = () => {
    if (isPressed) setTimeout(flush); // the click follows this event
    isPressed = false;
  };
  addEventListener('pointerdown', ({ button }) => void (isPressed = button === 0));
  addEventListener('pointermove', ({ buttons, target }) => {
    if (buttons === 0) release();
    if (target.closest?.('tbody')) aimedAt = performance.now();
  });
  for (const type of ['pointerup', 'pointercancel', 'blur']) addEventListener(type, release);

  return () => {
    if (isDue) return;
    isDue = true;
    const waitMs = aimedAt + AIMING_MS - performance.now();
    if (waitMs > 0) setTimeout(flush, waitMs);
    else flush();
  };
}
