// A small chart of one figure over the last minutes.

import {h} from './dom.js';

export const CHART_SECONDS = 180;
const SHORTEST_SECONDS = 20;
const [WIDTH, HEIGHT] = [200, 40];

// `points` are {time, value} with the time in seconds, ascending. The line has a gap where there are no points.
export function chart(title, points, format) {
  const last = points.at(-1);
  const peak = Math.max(0, ...points.map(({value}) => value));
  const seconds = Math.max(SHORTEST_SECONDS, last ? last.time - points[0].time : 0);
  const x = ({time}) => (WIDTH * (1 - (last.time - time) / seconds)).toFixed(1);
  const y = ({value}) => (HEIGHT - 1 - (peak > 0 ? (value / peak) * (HEIGHT - 3) : 0)).toFixed(1);
  const runs = [];
  points.forEach((point, i) => {
    if (i === 0 || point.time - points[i - 1].time > 10) runs.push([]);
    runs.at(-1).push(point);
  });
  const line = (run) => `M${run.map((point) => `${x(point)} ${y(point)}`).join('L')}h0`;
  return h(
    'figure.card.chart',
    h('figcaption', title),
    h('div.reading', h('strong', last ? format(last.value) : '–'), peak > 0 && h('span.muted', `peak ${format(peak)}`)),
    h(
      'svg',
      {viewBox: `0 0 ${WIDTH} ${HEIGHT}`, preserveAspectRatio: 'none', 'aria-hidden': 'true'},
      h('path.area', {d: runs.map((run) => `${line(run)}V${HEIGHT}H${x(run[0])}Z`).join('')}),
      h('path.line', {d: runs.map(line).join('')}),
    ),
  );
}
