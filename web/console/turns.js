// A browser opens six connections to a server, for all of its windows together, and a watch holds one. So only the
// windows that were used last keep their watch open. The others connect for a moment, now and then.

const HOLDERS_MAX = 3;
const channel = new BroadcastChannel('armazem-watches');
const me = Math.random();

/** @type {Set<number>} The windows that claimed a connection after this one did. */
const later = new Set();

/** @type {(() => void) | null} Null while this window needs no connection. */
let onlost = null;

export const mayHold = () => later.size < HOLDERS_MAX;

/** @param {() => void} lost Called when this window has to close its connection. */
export function claim(lost) {
  onlost = lost;
  later.clear();
  channel.postMessage({ from: me, holds: true });
}

export function release() {
  onlost = null;
  channel.postMessage({ from: me, holds: false });
}

channel.onmessage = (/** @type {MessageEvent<{from: number, holds: boolean}>} */ { data: { from, holds } }) => {
  const held = mayHold();
  if (holds) later.add(from); else later.delete(from);
  if (held && !mayHold()) onlost?.();
};
window.addEventListener('focus', () => { if (onlost) claim(onlost); });
window.addEventListener('pagehide', release);
