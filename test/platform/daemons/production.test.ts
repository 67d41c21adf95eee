/**
 * What an operator needs in production, in a browser and on real processes, while an application writes.
 * Each chapter leaves the cluster `shop` in order, so it also runs alone with `-t`.
 */
import { afterAll, afterEach, beforeAll, describe, expect } from 'vitest';
import { CHROMIUM } from './browser';
import { alertsChapter } from './production/alerts';
import { adoptionChapter } from './production/adoption';
import { addressChapter } from './production/address';
import { backupsChapter } from './production/backups';
import { creatingChapter } from './production/creating';
import { credentialsChapter } from './production/credentials';
import { keysChapter } from './production/keys';
import { importChapter } from './production/import';
import { Stage } from './production/stage';
import { tlsChapter } from './production/tls';

describe.skipIf(CHROMIUM === '')('in production (needs chromium)', () => {
  const stage = new Stage();

  beforeAll(() => stage.start());
  afterEach(async ({ task }) => {
    const { faults, page } = stage.visitor;
    if (task.result?.state === 'fail') {
      console.log(await page.locator('body').innerText(), stage.testbed.logOf('admin').slice(-3000));
      // An open dialog would fail the next chapter too.
      await page.keyboard.press('Escape');
    }
    expect(faults.splice(0)).toEqual([]);
    await stage.expectNothingLost();
  });
  afterAll(() => stage.stop());

  describe('creating', () => creatingChapter(stage));
  describe('keys', () => keysChapter(stage));
  describe('alerts', () => alertsChapter(stage));
  describe('import', () => importChapter(stage));
  describe('credentials', () => credentialsChapter(stage));
  describe('tls', () => tlsChapter(stage));
  describe('backups', () => backupsChapter(stage));
  describe('address', () => addressChapter(stage));
  describe('adoption', () => adoptionChapter(stage));
});
