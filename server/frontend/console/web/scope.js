// Cancels work that a newer run replaces, such as a search while the user types.

// Returns a function that creates a new AbortSignal and aborts the previous one. Aborting `parent` aborts them all.
export function restartable(parent) {
  let controller = null;
  return () => {
    controller?.abort();
    controller = new AbortController();
    return AbortSignal.any([parent, controller.signal]);
  };
}
