/**
 * The events of a cluster as sentences. The config servers store each as the words of a command (command-text.ts), which must
 * stay as they are. An event that no row matches comes from a newer version, and is shown as it is.
 *
 * In a pattern, `_` stands for one word and `*` for any text. In a sentence, `$1` is the first of these.
 */
import { printable } from './units';

const SENTENCES: readonly (readonly [pattern: string, sentence: string])[] = [
  ['CLUSTER NAME _', 'The cluster got the id $1.'],
  ['CLUSTER FORM _*', 'The cluster was formed; the number of its groups is $1.'],
  ['CLUSTER LEVEL _', 'All daemons are new enough for level $1.'],
  ['CLUSTER RECOVER _', 'The config servers rebuilt the cluster $1 from its data nodes.'],
  ['CONFIG ADD _ _ _*', 'Config server $1 at $3 was added.'],
  ['CONFIG REMOVE _', 'Config server $1 was removed.'],
  ['SHAPE SET _ REPLICAS _', 'The wanted shape is now groups: $1, replicas of each: $2.'],
  ['SHAPE SET _', 'The wanted number of groups is now $1.'],
  ['SHAPE BALANCED _', 'The slots are spread evenly; the number of groups is $1.'],
  ['SHAPE DROP _', 'Group $1 was taken out.'],
  ['GROUP CREATE _', 'Group $1 was created.'],
  ['GROUP DELETE _', 'Group $1 was deleted.'],
  ['GROUP ADD _ _ _*ROLE _ *', '$2:$3 was added to group $1 as its $5.'],
  ['GROUP JOIN _ _ ROLE _', '$2 joined group $1 as its $3.'],
  ['GROUP REMOVE _ _', '$2 was removed from group $1.'],
  ['GROUP IDENTIFY _ _ _', 'A new process answers as $2 of group $1.'],
  ['GROUP CONFIRM _ *', 'The members of group $1 have taken their roles.'],
  ['GROUP CONFIRMERS _ OFF', 'The master of group $1 no longer chooses replicas to confirm its writes.'],
  ['GROUP CONFIRMERS _ *', 'Each write to group $1 now waits for one of these replicas: $2.'],
  ['GROUP ALONE _', 'No replica of group $1 is in sync, so its master acknowledges writes alone.'],
  ['GROUP STREAM _ *', 'The master of group $1 began a new history of writes.'],
  ['GROUP MEMBER _ _ IN-SYNC *', '$2 of group $1 is in sync.'],
  ['GROUP MEMBER _ _ OUT-OF-SYNC *', '$2 of group $1 is not in sync.'],
  ['GROUP MEMBER _ _ AWAY *', '$2 of group $1 is away, and may lack writes.'],
  ['GROUP WEIGHT _ _', 'Group $1 now has the weight $2.'],
  ['GROUP DRAIN _ (_ slots *', 'Group $1 is to give away all its $2 slots.'],
  ['NODE ADMIT _', '$1 may join its group again.'],
  ['NODE ZONE _ *', '$1 is now in zone $2.'],
  ['PROXY REGISTER _ _*', 'A proxy started at $2.'],
  ['PROXY DEREGISTER _', 'The proxy at $1 left.'],
  ['FAILOVER BEGIN _ automatic*(*)', 'Group $1 began to replace its master: $3.'],
  ['FAILOVER BEGIN _ planned*(*)', 'Group $1 began a planned switch of its master: $3.'],
  ['FAILOVER BEGIN _ forced*(*)', 'Group $1 was forced to replace its master: $3.'],
  ['FAILOVER END _ EPOCH _ MASTER _', '$3 is the new master of group $1.'],
  ['FAILOVER ABANDON _ EPOCH _ (*)', 'Group $1 keeps its master: $3.'],
  ['FAILOVER PAUSE _', 'Automatic failover was paused for group $1.'],
  ['FAILOVER PAUSE', 'Automatic failover was paused for all groups.'],
  ['FAILOVER RESUME _', 'Automatic failover was resumed for group $1.'],
  ['FAILOVER RESUME', 'Automatic failover was resumed for all groups.'],
  ['SLOTS ASSIGN _ _*', 'Slots $1 were given to group $2, without their data.'],
  ['SLOTS SPREAD * FORCE', 'All slots were spread anew, without their data; their groups: $1.'],
  ['SLOTS SPREAD *', 'All slots were spread evenly; their groups: $1.'],
  ['SLOTS SET-RULES*', 'The slot rules were replaced.'],
  ['MOVE QUEUE (_ slots in _ moves to _)', 'Slots are to move to group $3, $1 in all.'],
  ['MOVE QUEUE _ AGAIN (*)', 'Move $1 must begin again: $2.'],
  ['MOVE BEGIN _', 'Move $1 began.'],
  ['MOVE COPY _', 'Move $1 began to copy its keys.'],
  ['MOVE HOLD _', 'Move $1 holds commands back for its last step.'],
  ['MOVE RELEASE _ (*)', 'Move $1 put off its last step: $2.'],
  ['MOVE GIVE _ _ FROM _ TO _', 'Move $1 gave slots $2 from group $3 to group $4.'],
  ['MOVE CANCEL ALL (*)', 'All moves were cancelled: $1.'],
  ['MOVE CANCEL _ (*)', 'Move $1 was cancelled: $2.'],
  ['MOVE PAUSE*', 'Moves were paused.'],
  ['MOVE RESUME', 'Moves were resumed.'],
  ['LEFTOVERS CLEARED _ _', 'Group $1 deleted its former copy of slots $2.'],
  ['DATABASES SET _ _ GROUP _', 'Database $1 is changing to the mode $2, in group $3.'],
  ['DATABASES SET _ _', 'Database $1 is changing to the mode $2.'],
  ['DATABASES END _ *', 'Database $1 has its new mode.'],
  ['DATABASES ABANDON _ (*)', 'Database $1 keeps its mode: $2.'],
  ['DATABASES NOTE _ * (*)', 'A client used database $1 in a way that depends on its mode: $2, as in $3.'],
  ['DATABASES DIVIDE _', 'Database $1 may now be divided among groups.'],
  ['DATABASES FORGET _', 'The noted uses of database $1 were forgotten.'],
  ['MACHINE SET _ STATE _ MEMORY _', 'Machine $1 is $2, with $3 for its data nodes.'],
  ['MACHINE SET _ STATE _', 'Machine $1 is $2.'],
  ['MACHINE SET _ MEMORY _', 'Machine $1 has $2 for its data nodes.'],
  ['MACHINE SET _', 'Machine $1 was listed.'],
  ['MACHINE RESERVE _', 'Machine $1 reserved a stop.'],
  ['MACHINE RENAME *', 'Machines got new addresses: $1.'],
  ['SET backup-every 99999999', 'Scheduled backups were turned off.'],
  ['SET backup-keep 99999999', 'Backups are now kept for ever.'],
  ['SET backup-every _', 'The setting backup-every of the cluster is now $1, in minutes.'],
  ['SET backup-keep _', 'The setting backup-keep of the cluster is now $1, in minutes.'],
  ['SET _ _', 'The setting $1 of the cluster is now $2.'],
  ['COMMON SET setting _ *', 'The setting $1 of the data nodes is now $2.'],
  ['COMMON SET proxy-setting _ *', 'The setting $1 of the proxies is now $2.'],
  ['COMMON SET library _ *', 'The function library $1 was loaded.'],
  ['COMMON UNSET library _', 'The function library $1 was deleted.'],
  ['COMMON UNSET _ _', 'The cluster no longer keeps the $1 $2.'],
  ['USER SET *', 'The user $1 was created or changed.'],
  ['USER DELETE *', 'The user $1 was deleted.'],
  ['KEYS FLUSH _ (*) UNDO *', '$2 deleted keys, $1 in all. To undo it, run: $3'],
  ['KEYS FLUSH _ (*)', '$2 deleted keys, $1 in all.'],
  ['KEYS SWAP _ (*) UNDO *', '$2 swapped keys, $1 in all. To undo it, run: $3'],
  ['KEYS SWAP _ (*)', '$2 swapped keys, $1 in all.'],
  ['KEYS DROP _ UNDO *', 'DEL or UNLINK made the number of keys drop by $1. To undo it, run: $2'],
  ['KEYS DROP _', 'DEL or UNLINK made the number of keys drop by $1.'],
  ['RESTORE BEGIN', 'A restore began.'],
  ['RESTORE END', 'The restore ended.'],
  ['DUALWRITE START FROM _*', 'An import from $1 began.'],
  ['DUALWRITE START TO _*', 'An export to $1 began.'],
  ['DUALWRITE MODE off', 'The dual write ended.'],
  ['DUALWRITE MODE _', 'The dual write now has the mode $1.'],
  ['DUALWRITE SET-MODE _*', 'The dual write is changing to the mode $1.'],
  ['DUALWRITE STOP*', 'The dual write is ending.'],
  ['DUALWRITE VERIFY', 'A comparison of both sides of the dual write was requested.'],
  ['DUALWRITE UPDATE*', 'The address or the login of the other server was changed.'],
  ['DUALWRITE MIRROR *', 'A mirror took over the copying.'],
  ['DUALWRITE ABANDON (*)', 'A change of the dual write was given up: $1.'],
  ['DUALWRITE KIND _', 'The other server was found to be of the kind $1.'],
  ['DUALWRITE SEEDS *', 'The other server is also reached through $1.'],
];

export function eventSentence(text: string): string {
  // Several members can join in one event.
  const parts = text.startsWith('GROUP JOIN ') ? text.split(', ') : [text];
  return printable(parts.map(sentenceOf).join(' '));
}

/**
 * Adds who has caused an event to its text or to its sentence. A command for an undo stays last, because people copy it up to
 * the end of the line, and a client chooses its own name.
 */
export function withSender(event: string, sender: string): string {
  const at = event.search(/ (UNDO|To undo it, run:) slotcache |$/);
  return printable(`${event.slice(0, at)} (${sender})${event.slice(at)}`);
}

function sentenceOf(text: string): string {
  for (const [pattern, sentence] of SENTENCES) {
    const source = pattern.replace(/[()]/g, '\\$&').replaceAll('*', '(.*?)').replaceAll('_', '(\\S+)');
    const expression = new RegExp(`^${source}$`, 's');
    if (expression.test(text)) return text.replace(expression, sentence);
  }
  return text;
}
