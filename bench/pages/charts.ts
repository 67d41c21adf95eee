/**
 * Draws ratios of CPU as SVG.
 *
 * Bars begin at 1 on a logarithmic scale, so half the CPU and twice the CPU are equally long. A chart follows the
 * reader's colour scheme. It has its own background, because the page around it may follow another scheme.
 */
import { figure } from '../table';
import type { Measurements } from './sections';

type Line = readonly [label: string, ratio: number];

const WIDTH = 760;
const LABELS_RIGHT = 320;
/** The plot leaves room on both sides for the figure of a bar. */
const PLOT = { left: 370, right: 705, top: 76 };
const LINE_HEIGHT = 18;
const STYLE = `
text { font: 13px system-ui, Helvetica, Arial, sans-serif; fill: #20262e }
.bold { font-weight: 600 } .paper { fill: #fff } .stripe { fill: #f3f5f8 } .axis { fill: #7d8794 }
.less { fill: #1766c2 } .more { fill: #b85400 }
@media (prefers-color-scheme: dark) {
  text { fill: #e2e8ef } .paper { fill: #10141a } .stripe { fill: #1b212a }
  .less { fill: #62a9f5 } .more { fill: #f2a04d }
}`;

export function workloadsChart(measured: Measurements): string {
  const lines = measured.workloads().map((cells) => [`${cells[0]} (P=${cells[1]})`, Number(cells.at(-1))] as const);
  return draw(
    'CPU of the server, divided by that of the better of Redis and Valkey (P: size of the pipeline)',
    lines.sort((a, b) => a[1] - b[1]),
  );
}

function draw(title: string, lines: readonly Line[]): string {
  const logs = lines.map(([, ratio]) => Math.log2(ratio));
  const [low, high] = [Math.min(-1, ...logs), Math.max(1, ...logs)];
  const xOf = (ratio: number): number =>
    Math.round(PLOT.left + ((PLOT.right - PLOT.left) * (Math.log2(ratio) - low)) / (high - low));
  const axis = xOf(1);
  const bottom = PLOT.top + lines.length * LINE_HEIGHT;
  const height = bottom + 32;
  const shapes = lines.map(([label, ratio], i) => {
    const y = PLOT.top + i * LINE_HEIGHT;
    const stripe = i % 2 === 0 ? box(8, y, WIDTH - 16, LINE_HEIGHT, 'stripe') : '';
    const x = xOf(ratio);
    return [
      stripe,
      text(LABELS_RIGHT, y + 14, label, 'end'),
      box(Math.min(x, axis), y + 3, Math.abs(x - axis), LINE_HEIGHT - 6, ratio < 1 ? 'less' : 'more'),
      text(ratio < 1 ? x - 5 : x + 5, y + 14, figure(ratio, 2), ratio < 1 ? 'end' : 'start'),
    ].join('');
  });
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" width="${WIDTH}" height="${height}" viewBox="0 0 ${WIDTH} ${height}" role="img">`,
    `<title>${title}</title>`,
    `<style>${STYLE}\n</style>`,
    box(0, 0, WIDTH, height, 'paper'),
    text(16, 28, title, 'start', 'bold'),
    text(axis - 8, PLOT.top - 12, '← slotcache needs less', 'end', 'less'),
    text(axis + 8, PLOT.top - 12, 'needs more →', 'start', 'more'),
    ...shapes,
    box(axis, PLOT.top - 4, 1, bottom - PLOT.top + 8, 'axis'),
    text(axis, bottom + 20, '1 = the peer (logarithmic scale)', 'middle'),
    '</svg>\n',
  ].join('\n');
}

function box(x: number, y: number, width: number, height: number, style: string): string {
  return `<rect x="${x}" y="${y}" width="${width}" height="${height}" class="${style}"/>`;
}

function text(x: number, y: number, words: string, anchor: string, style?: string): string {
  const escaped = words.replaceAll('&', '&amp;').replaceAll('<', '&lt;');
  return `<text x="${x}" y="${y}" text-anchor="${anchor}"${style ? ` class="${style}"` : ''}>${escaped}</text>`;
}
