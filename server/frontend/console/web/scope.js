// Work of which only the newest run counts, such as a search while somebody types.

// Returns restart(), which aborts the signal that it returned last and returns a new one. All abort with `parent`.
export function restartable(parent) {
  let controller = null;
  return () => {
    controller?.abort();
    controller = new AbortController();
    return AbortSignal.any([parent, controller.signal]);
  };
}
