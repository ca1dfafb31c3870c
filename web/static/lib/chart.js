import { h } from './dom.js';

/**
 * Horizontal bars on one scale, with a bar per series in each row. Each value is also written out.
 * @param {string[]} series at most 2 @param {{label: string, values: number[]}[]} rows @param {(value: number) => string} format
 */
export function barChart(series, rows, format) {
  const largest = Math.max(...rows.flatMap((row) => row.values)) || 1;
  return h('figure.chart', {},
    h('figcaption', {}, series.map((name, i) => h(`span.state.series${i}`, {}, name))),
    rows.map((row) => h('div.chart-row', {}, h('span', {}, row.label),
      h('div', {}, row.values.map((value, i) => [
        h(`svg.series${i}`, { role: 'img' },
          h('title', {}, series[i]), h('rect', { width: `${(100 * value) / largest}%`, height: '100%', rx: 3 })),
        h('span.detail', {}, format(value)),
      ])))));
}
