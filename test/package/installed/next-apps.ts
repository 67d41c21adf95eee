/**
 * The files of two Next.js applications. Each page shows what the test's source has for its name, in an element `<i>`.
 * Static pages whose names differ only after a `~` have the same data.
 */
const BUILT = JSON.stringify(['built', 'tag', 'path', 'profile', 'café', 'kept'].map((name) => ({ name })));

const COMMON = {
  'source.js': `
    export async function ask(name, options) {
      return (await fetch(process.env.SOURCE + '/' + name, options)).text();
    }`,
  'app/layout.js': 'export default ({ children }) => <html><body>{children}</body></html>;',
  'app/page.js': 'export default () => <i>{process.env.ONLY_IN_BUILD ?? "lacking"}</i>;',
  'app/revalidate/route.js': `
    import { revalidatePath, revalidateTag } from 'next/cache';
    export async function POST(request) {
      const { path, profile, tag } = await request.json();
      if (path) revalidatePath(path);
      else revalidateTag(tag, profile ?? { expire: 0 });
      return new Response('done');
    }`,
};

/** Every build has the same id, as if that were its commit. With `agentUpgrade`, Next.js would ask a server for advisories. */
const configOf = (options: string) => `
  import { withSharedCache } from 'slotcache/cache';
  export default withSharedCache({
    output: 'standalone', outputFileTracingRoot: import.meta.dirname + '/..', generateBuildId: () => 'commit',
    experimental: { agentUpgrade: false }, ${options}
  });`;

export const CLASSIC = {
  ...COMMON,
  'next.config.mjs': configOf(''),
  'middleware.js': 'export function middleware() {}',
  'app/static/[name]/page.js': `
    import { ask } from '../../../source';
    export const generateStaticParams = () => ${BUILT};
    export default async function Page({ params }) {
      const [name] = decodeURIComponent((await params).name).split('~');
      return <i>{await ask(name, { cache: 'force-cache', next: { tags: [name] } })}</i>;
    }`,
  'app/dynamic/[name]/page.js': `
    import { unstable_cache } from 'next/cache';
    import { connection } from 'next/server';
    import { ask } from '../../../source';
    export default async function Page({ params }) {
      const { name } = await params;
      await connection();
      return <i>{await unstable_cache(() => ask(name), [name], { tags: [name] })()}</i>;
    }`,
  'app/listed/[name]/page.js': `
    export const dynamicParams = false;
    export const generateStaticParams = () => [{ name: 'one' }];
    export default async ({ params }) => <i>{(await params).name}</i>;`,
  'app/handler/route.js': `
    import { ask } from '../../source';
    export const dynamic = 'force-static';
    export const GET = async () => new Response('<i>' + (await ask('tag', { next: { tags: ['tag'] } })) + '</i>');`,
  'app/edge/route.js': `
    export const runtime = 'edge';
    export const GET = () => new Response('<i>edge</i>');`,
  'app/own/route.js': `
    import { openCache } from 'slotcache/cache';
    import { ask } from '../../source';
    export const dynamic = 'force-dynamic';
    let cache;
    export async function GET() {
      cache ??= openCache({ project: 'site', name: 'own', private: false, lingerMs: 1 });
      return new Response('<i>' + (await (await cache).fetch('k', () => ask('own'))) + '</i>');
    }`,
  'pages/props/[name].js': `
    import { ask } from '../../source';
    export const getStaticPaths = () => ({ paths: ['/props/listed'], fallback: false });
    export const getStaticProps = async ({ params }) => ({ props: { text: await ask(params.name) } });
    export default ({ text }) => <i>{text}</i>;`,
  'pages/draft.js': `
    import { ask } from '../source';
    export const getStaticProps = async () => (process.env.ONLY_IN_BUILD ? { notFound: true } : { props: { text: await ask('draft') } });
    export default ({ text }) => <i>{text}</i>;`,
  'pages/timed.js': `
    import { ask } from '../source';
    export const getStaticProps = async () => ({ props: { text: await ask('timed') }, revalidate: 1 });
    export default ({ text }) => <i>{text}</i>;`,
  'pages/failing.js': `
    export const getStaticProps = async () => ({ props: { text: process.env.ONLY_IN_BUILD.trim() }, revalidate: 1 });
    export default ({ text }) => <i>{text}</i>;`,
  'pages/api/renew.js': `
    export default async ({ query }, response) => response.revalidate(query.path).then(() => response.end());`,
};

export const COMPONENTS = {
  ...COMMON,
  'next.config.mjs': configOf('cacheComponents: true'),
  'cached.js': `
    import { cacheLife, cacheTag } from 'next/cache';
    import { ask } from './source';
    export async function cached(name) {
      'use cache';
      cacheLife('max');
      cacheTag(name);
      return ask(name);
    }`,
  'app/static/[name]/page.js': `
    import { cached } from '../../../cached';
    export const generateStaticParams = () => ${BUILT};
    export default async ({ params }) => <i>{await cached(decodeURIComponent((await params).name).split('~')[0])}</i>;`,
  'app/shell/[name]/page.js': `
    import { Suspense } from 'react';
    import { cached } from '../../../cached';
    export const generateStaticParams = () => ${BUILT};
    const Text = async ({ params }) => <i>{await cached((await params).name)}</i>;
    export default ({ params }) => <Suspense><Text params={params} /></Suspense>;`,
  'app/dynamic/[name]/page.js': `
    import { connection } from 'next/server';
    import { Suspense } from 'react';
    import { cached } from '../../../cached';
    async function Text({ params }) {
      await connection();
      return <i>{await cached((await params).name)}</i>;
    }
    export default ({ params }) => <Suspense><Text params={params} /></Suspense>;`,
};
