/**
 * Writes samples in the text format of Prometheus, for programs that do not load prom-client.
 */
import type { Sample } from './samples';

export function metricsText(samples: Iterable<Sample>): string {
  const families = new Map<string, string>();
  for (const [name, value, labels = {}] of samples) {
    const pairs = Object.entries(labels).map(([label, text]) => `${label}="${escaped(String(text))}"`);
    const line = `${name}${pairs.length > 0 ? `{${pairs.join(',')}}` : ''} ${Number(value)}\n`;
    families.set(name, (families.get(name) ?? headOf(name)) + line);
  }
  return [...families.values()].join('');
}

function headOf(name: string): string {
  const type = name.endsWith('_total') ? 'counter' : 'gauge';
  return `# HELP ${name} ${name.replaceAll('_', ' ')}\n# TYPE ${name} ${type}\n`;
}

function escaped(text: string): string {
  return text.replace(/["\\]/g, '\\$&').replaceAll('\n', '\\n');
}
