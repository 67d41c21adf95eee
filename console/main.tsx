/**
 * The console of cache-admin and of `cachectl console`: a page that uses the same API as cachectl.
 *
 * core/ has the requests and the state, parts/ the components, actions/ one declaration for each change, shell/ the frame
 * around all screens, and screens/ a file for each address.
 */
import { effect } from '@preact/signals';
import { render } from 'preact';
import { token } from './core/api';
import { followChanges } from './core/changes';
import { IS_SINGLE, SINGLE_NAME } from './core/mode';
import { screenParts } from './core/router';
import { App } from './shell/app';

if (IS_SINGLE)
  effect(() => {
    const [first] = screenParts.value;
    if (first.startsWith('token=')) token.value = first.slice('token='.length);
    // This also takes the token of a link out of the address bar and the history of the tab.
    if (first !== 'clusters') location.replace(`#/clusters/${SINGLE_NAME}`);
  });
followChanges();
render(<App />, document.body);
