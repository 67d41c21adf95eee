// Bull. Its scripts do not declare the keys of jobs, and no slot rule knows this prefix. The braces look like a hash tag.
import assert from 'node:assert/strict';
import { appendFile } from 'node:fs/promises';
import { createInterface } from 'node:readline';
import Bull from 'bull';

const queue = new Bull('mail', process.env.REDIS_URL, { prefix: 'shop' });

if (process.argv.includes('work')) await queue.process(({ data }) => appendFile('done', `${data.number}\n`));
else {
  for await (const number of createInterface(process.stdin)) {
    try {
      const { id } = await queue.add({ number }, { jobId: `{"user":${number}}` });
      assert.ok(await queue.getJob(id));
      console.log('accepted', number);
    } catch (error) {
      console.log('refused', number, error.message);
    }
  }
  await queue.close();
}
