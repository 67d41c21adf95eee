/**
 * The console of cache-admin: a page that uses the same API as cachectl.
 *
 * core/ has the requests and the state, parts/ the components, actions/ one declaration for each change, shell/ the frame
 * around all screens, and screens/ a file for each address.
 */
import { render } from 'preact';
import { followChanges } from './core/changes';
import { App } from './shell/app';

followChanges();
render(<App />, document.body);
