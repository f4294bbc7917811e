// Where the labels and grid lines of a chart stand.

export const DECIMAL_STEPS = Array.from({ length: 13 }, (_, index) => [1, 2, 5].map((digit) => Number(`${digit}e${index - 2}`))).flat();
export const TIME_STEPS_MS = [5, 10, 20, 30, 60, 120, 300].map((seconds) => seconds * 1000);

// Returns the multiples of a step from `min` to `max`. The step is the first that divides the range into at most `parts`.
export function ticksOf({ min, max }, steps, parts) {
  const step = steps.find((one) => one * parts >= max - min);
  if (!step) return [];
  const first = Math.ceil(min / step);
  return Array.from({ length: Math.floor(max / step) - first + 1 }, (_, index) => (first + index) * step);
}
