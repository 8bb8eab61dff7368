// Figures as texts in the chosen language. A measure is [number, unit].
import { language } from './words.js';

export const SECOND = 1000;
export const MINUTE = 60 * SECOND;
export const HOUR = 60 * MINUTE;
export const DAY = 24 * HOUR;

const locale = () => (language() === 'pt' ? 'pt-PT' : 'en-GB');
const formats = new Map(); // making one takes longer than using it a thousand times

export function number(value, digits = 0) {
  const name = `${locale()} ${digits}`;
  if (!formats.has(name)) {
    const options = { minimumFractionDigits: digits, maximumFractionDigits: digits };
    formats.set(name, new Intl.NumberFormat(locale(), options));
  }
  return formats.get(name).format(value);
}

/** Three digits at most before the unit changes. */
export function sizeOf(bytes) {
  const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB'];
  let [value, unit] = [bytes, 0];
  for (; value >= 1000 && unit < units.length - 1; unit += 1) value /= 1024;
  return [number(value, value < 10 && !Number.isInteger(value) ? 1 : 0), units[unit]];
}

/** An age or a time left, in one unit. */
export function spanOf(milliseconds) {
  const span = Math.max(0, milliseconds);
  const in_ = (unit, name) => [number(Math.floor(span / unit)), name];
  if (span < MINUTE) return in_(SECOND, 's');
  if (span < HOUR) return in_(MINUTE, 'min');
  if (span < DAY) return in_(HOUR, 'h');
  if (span < 1000 * DAY) return in_(DAY, 'd');
  return in_(365 * DAY, language() === 'pt' ? 'a' : 'y');
}

/** How long something took, with up to three digits. */
export function tookOf(seconds) {
  const milliseconds = seconds * 1000;
  if (milliseconds >= 1000) return [number(seconds, 2), 's'];
  if (milliseconds >= 1) return [number(milliseconds, milliseconds < 10 ? 1 : 0), 'ms'];
  return [number(milliseconds * 1000), 'µs'];
}

export const flat = (measure) => measure.join(' ');

export function clock(time, seconds = true) {
  const options = { hour: '2-digit', minute: '2-digit', ...(seconds && { second: '2-digit' }) };
  return new Date(time).toLocaleTimeString(locale(), options);
}

/** The time that a score may stand for, if that is within a year of now, as a job's is; otherwise null. */
export function timeIn(figure) {
  // Seconds, milliseconds, microseconds, nanoseconds, and BullMQ's milliseconds with a counter of 12 bits.
  const times = [SECOND, 1, 1e-3, 1e-6, 1 / 4096].map((unit) => figure * unit);
  return times.find((time) => Math.abs(time - Date.now()) < 365 * DAY) ?? null;
}

export const day = (time) =>
  new Date(time).toLocaleDateString(locale(), { day: 'numeric', month: 'short', year: 'numeric' });
