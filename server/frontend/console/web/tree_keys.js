// Lets the arrow keys move the focus through the rows of a listing, and open and close its folders.

const controlOf = (row) => row.querySelector('a') ?? row.querySelector('button');
const depthOf = (row) => Number(row?.dataset.depth ?? 0);

function move(key, rows, row) {
  const i = rows.indexOf(row);
  const toggle = row.querySelector('.disclosure');
  const isOpen = toggle?.getAttribute('aria-expanded') === 'true';
  if (toggle && key === (isOpen ? 'ArrowLeft' : 'ArrowRight')) return toggle.click();
  const target = {
    ArrowDown: rows[i + 1],
    ArrowUp: rows[i - 1],
    ArrowRight: depthOf(rows[i + 1]) > depthOf(row) && rows[i + 1],
    ArrowLeft: rows.slice(0, i).findLast((other) => depthOf(other) < depthOf(row)),
    Home: rows[0],
    End: rows.at(-1),
  }[key];
  if (target) controlOf(target).focus();
}

// Handles the keys for the table in `listing` until `signal` aborts. From outside it, the down arrow enters the table.
export function followArrowKeys(listing, signal) {
  const onKey = (event) => {
    if (event.altKey || event.ctrlKey || event.metaKey || event.shiftKey || !/^(Arrow|Home$|End$)/.test(event.key))
      return;
    if (document.querySelector('dialog[open]')) return;
    const rows = [...listing.querySelectorAll('tbody tr')].filter(controlOf);
    const row = rows.find((each) => each.contains(event.target));
    if (!row && (event.key !== 'ArrowDown' || rows.length === 0)) return;
    event.preventDefault();
    if (row) move(event.key, rows, row);
    else controlOf(rows[0]).focus();
  };
  document.addEventListener('keydown', onKey, {signal});
}
