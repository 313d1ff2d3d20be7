import { type ErrorEntry, entry } from '../error-entry.ts'

/** Errors of the web page that `populi dashboard` serves. */
export const DASHBOARD_ERRORS = {
  'page.signed_out': entry(
    'this browser is not signed in',
    401,
    4,
    'type `populi dashboard` on the machine that serves this page',
  ),
  'page.no_right': entry(
    'this browser lacks the right {right}',
    403,
    4,
    'sign it in again, and name all its rights with `populi dashboard --may RIGHTS`',
  ),
  'page.no_result': entry(
    '{name} cannot be downloaded, because {why}',
    404,
    3,
    '`populi files {taskId}` shows the results of the task',
  ),
  'page.link_used': entry(
    'this link was used already, or it is older than two minutes',
    401,
    4,
    'type `populi dashboard` to get a new one',
  ),
  'page.other_account': entry(
    'this link works only in a browser of the account that typed `populi dashboard`',
    401,
    4,
    'type `populi dashboard --link` to get a link for any browser',
  ),
  'page.foreign_name': entry(
    'the page is not served under this name',
    403,
    4,
    'if a tunnel or proxy of yours leads here, name its address: `populi dashboard --via https://NAME`',
  ),
  'page.foreign_page': entry(
    'another web page has sent this request',
    403,
    4,
    'type `populi dashboard` to open the page itself',
  ),
  'page.unknown_path': entry('the page has no such address', 404, 3, 'open it without a path'),
  'page.not_built': entry(
    'the files of the page cannot be read from {path}',
    500,
    1,
    'install populi again, or type `npm run build` in a clone of its repository',
  ),
} as const satisfies Record<string, ErrorEntry>
