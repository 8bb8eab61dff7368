// The view after someone else was faster: it shows what is stored now beside one's own change, and one chooses.
import * as api from './api.js';
import { button, el, keyTitle, note } from './elements.js';
import { clock } from './format.js';
import { t } from './words.js';

/**
 * @param {{written: number} | null} theirs What is stored now; null if the key is gone.
 * @param {number | null} [expires] When the last known value expires, unless it was seen to be deleted.
 */
export function whatHappened(theirs, expires = null) {
  if (theirs) return t('Someone else changed this key at {time}', { time: clock(theirs.written) });
  if (expires && expires <= api.now()) return t('This key expired at {time}', { time: clock(expires) });
  return t('Someone else deleted this key');
}

/**
 * Its buttons are not where Save was, so the second click of a double click chooses nothing.
 * @param {ReturnType<typeof import('./pane.js').valuePane>} pane
 * @param {{key: string, title: string, nodes: unknown[], keepEditing: () => void, save: () => void}} conflict
 */
export function conflictView(pane, { key, title, nodes, keepEditing, save }) {
  const overwrite = () => {
    keepEditing();
    save();
  };
  pane.put({
    dirty: () => true,
    nodes: [
      pane.head(keyTitle(key)),
      note('warn', 'alert', title, t('Your change is not saved. Compare, then choose.')),
      ...nodes,
      el('p.buttons.decide', button('', t('Discard mine'), () => pane.open(key)),
        button('', t('Keep editing'), keepEditing), button('.main', t('Save mine'), overwrite)),
    ],
  });
}
