/**
 * Reports: the part of cache-admin that makes resource reports, on request and by the schedule, and shows them.
 *
 * facts.ts gathers what is known. cluster-report.ts sums up the history of each cluster (usage.ts) and looks for waste
 * (waste.ts), and room.ts finds the largest cluster that would still fit. report.ts adds the totals, and the Archive
 * stores the result. Documents and comparisons are made from stored reports when somebody asks.
 */
import { DAY_MS } from '../../../base';
import { notFound, Problem } from '../../../operations';
import { exported } from '../api/answers';
import type { Requester } from '../api/route';
import type { Call, Handlers } from '../api/routes';
import { CLUSTERS } from '../clusters/records';
import { HOSTS } from '../hosts/records';
import type { Platform } from '../platform';
import { Archive } from './archive';
import { comparisonDocument, comparisonOf } from './comparison';
import { reportDocument } from './document';
import { gatherFacts, type Readers } from './facts';
import { REPORTS, type Report, type ReportRecord, type ReportScope } from './records';
import { reportOf } from './report';
import { Schedule } from './schedule';

const EVERYTHING = { scope: { business: '', cluster: '', host: '' }, businesses: [''] };
const AT_ONCE_MAX = 3;

export class Reports {
  private readonly archive: Archive;
  private requested = 0;

  constructor(
    private readonly platform: Platform,
    private readonly readers: Readers,
  ) {
    this.archive = new Archive(platform);
  }

  start(): void {
    const make = (title: string, days: number) => this.make({ title, ...EVERYTHING, createdBy: '' }, days);
    if (this.platform.settings['report-schedule']) void new Schedule(this.platform, this.archive, make).run();
  }

  handlers() {
    const { store } = this.platform;
    const seenBy = (call: Requester): ReportRecord[] =>
      store.all(REPORTS).filter(({ businesses }) => businesses.every((business) => call.sees(business)));
    const find = (call: Call<'DELETE /reports/{id}'>, id = call.params.id): ReportRecord =>
      seenBy(call).find((record) => record.id === id) ?? notFound('report', id);
    return {
      'POST /reports': (call) => this.create(call),
      'GET /reports': (call) => seenBy(call).reverse(),
      'GET /reports/{id}': (call) => {
        const { id } = find(call);
        return exported(call.input.format, `report-${id}`, this.archive.read(id), reportDocument);
      },
      'GET /reports/{id}/compare/{older}': (call) => {
        const [newer, older] = [find(call), find(call, call.params.older)].map(({ id }) => this.archive.read(id));
        const name = `report-${newer.id}-${older.id}`;
        return exported(call.input.format, name, comparisonOf(newer, older), comparisonDocument);
      },
      'DELETE /reports/{id}': (call) => {
        const record = find(call);
        this.archive.delete(record.id);
        return record;
      },
    } satisfies Partial<Handlers>;
  }

  private async create(call: Call<'POST /reports'>): Promise<ReportRecord> {
    const { business = '', cluster = '', days, host = '' } = call.input;
    const scope = { business, cluster, host };
    const businesses = this.businessesOf(call, scope);
    const named = Object.entries(scope).flatMap(([kind, name]) => (name === '' ? [] : `${kind} ${name}`));
    const subject = (named.length > 0 ? named : businesses).join(', ') || 'the platform';
    if (this.requested >= AT_ONCE_MAX) throw new Problem('conflict', `${AT_ONCE_MAX} reports are being made already`);
    this.requested++;
    const head = { title: `Resource report of ${subject}`, scope, businesses, createdBy: call.by };
    return this.archive.add(await this.make(head, days).finally(() => this.requested--));
  }

  /** @throws Problem not-found, also for what the account may not see */
  private businessesOf(call: Requester, { business, cluster, host }: ReportScope): string[] {
    const { store } = this.platform;
    const hosts = store.all(HOSTS).filter((each) => call.sees(each.business));
    const specs = store.all(CLUSTERS).flatMap(({ spec }) => (call.sees(spec.business) ? spec : []));
    const seen = [...new Set([...hosts, ...specs].map((each) => each.business))].sort();
    const named = new Set([
      business && (seen.includes(business) ? business : notFound('business', business)),
      cluster && call.cluster(cluster).spec.business,
      host && (hosts.find(({ name }) => name === host) ?? notFound('host', host)).business,
    ]);
    named.delete('');
    if (named.size > 1) throw new Problem('invalid', 'the cluster and the host must belong to the same business');
    if (host !== '' && cluster !== '' && !call.cluster(cluster).nodes.some((node) => node.host === host))
      throw new Problem('invalid', `the cluster ${cluster} has no node on ${host}`);
    if (named.size === 1) return [...named];
    if (call.sees('')) return EVERYTHING.businesses;
    if (seen.length === 0) throw new Problem('refused', 'the businesses of this account have no hosts or clusters');
    return seen;
  }

  private async make(
    what: Pick<ReportRecord, 'title' | 'scope' | 'businesses' | 'createdBy'>,
    days: number,
  ): Promise<Report> {
    const { clock, random } = this.platform.world;
    const toMs = Math.round(clock.wallMs());
    const period = { days, fromMs: toMs - days * DAY_MS, toMs };
    const head = { id: random.identifier().slice(0, 12), ...what, period, createdAtMs: toMs };
    return reportOf(await gatherFacts(this.platform, this.readers, head));
  }
}
