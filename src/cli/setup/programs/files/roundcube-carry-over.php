<?php
// From `roost setup --webmail`, which runs this as root with the path of `roost`: carries over the data that an earlier release
// has left in Roundcube's database, without waiting for its users to log in. The exit status is 1 if it should be repeated.

const ADMIN_CONF = '/etc/roost/admin.conf';
const MAX_FAILURES_IN_A_ROW = 20;

// Roundcube's files must not come to belong to root.
function act_as_roundcube()
{
    $account = posix_getpwnam('www-data');

    if (!$account || !posix_setegid($account['gid']) || !posix_seteuid($account['uid'])) {
        fwrite(STDERR, "cannot act as www-data\n");
        exit(1);
    }
}

// Returns the output of the command `roost WORDS`.
function run_roost($words, $input = '')
{
    posix_seteuid(0);
    posix_setegid(0);
    $files = [tmpfile(), tmpfile(), tmpfile()];
    fwrite($files[0], $input);
    rewind($files[0]);
    $status = proc_close(proc_open([$GLOBALS['argv'][1], ...$words], $files, $pipes));
    act_as_roundcube();
    array_map('rewind', $files);
    [, $output, $errors] = array_map('stream_get_contents', $files);
    return $status === 0 ? $output : throw new roost_failure(trim("$errors $output"));
}

// A user's address book, for roost_merge. An administrator cannot reach it by CardDAV.
class roost_command_book
{
    const CARDS_PER_IMPORT = 200;

    private $id;

    public function __construct(private $user)
    {
    }

    private function run($command, $words, $input = '')
    {
        return run_roost(['addressbook', $command, '-C', ADMIN_CONF, ...$words], $input);
    }

    public function cards()
    {
        $cards = [];

        $this->id = roost_dav::choose_book(array_column(json_decode($this->run('list', ['--json', '--', $this->user]), true)['collections'], 'id'));
        foreach (preg_split('/^END:VCARD\r?$/mi', $this->run('export', ['--', $this->user, $this->id])) as $text) {
            $card = new roost_card($text);
            $cards[$card->uid()] = $card;
        }
        return $cards;
    }

    public function store($cards)
    {
        foreach (array_chunk($cards, self::CARDS_PER_IMPORT) as $batch) {
            $this->run('import', ['--', $this->user, $this->id, '-'], implode(array_map(fn ($card) => $card->text(), $batch)));
        }
    }
}

// An IMAP connection of the commands' account, which acts as USER if one is given.
function log_in($user = null)
{
    global $admin;
    $imap = new rcube_imap_generic();

    if (count($admin) !== 2) {
        throw new roost_failure('cannot read the login in ' . ADMIN_CONF);
    }
    $options = ['auth_type' => 'PLAIN', 'auth_cid' => $admin['authname'], 'auth_pw' => $admin['password']];
    return $imap->connect('127.0.0.1', $user ?? $admin['authname'], '-', $options) ? $imap : throw new roost_failure($imap->error);
}

// The users' current names by the ids of their INBOXes. The id is '' for those whose server is down.
function find_accounts()
{
    $imap = log_in();
    $inboxes = $imap->listMailboxes('', "user{$imap->getHierarchyDelimiter()}%");
    $accounts = [];

    foreach (is_array($inboxes) ? $inboxes : throw new roost_failure($imap->error) as $name) {
        if (!in_array('\Noselect', $imap->data['LIST'][$name] ?? [])) {
            $accounts[$imap->status($name, ['MAILBOXID'])['MAILBOXID'][0] ?? ''] = rcube_charset::convert(substr($name, strlen('user/')), 'UTF7-IMAP');
        }
    }
    $imap->closeConnection();
    return $accounts;
}

function carry_over(roost_cache $old, $user)
{
    $imap = log_in($user);
    $store = new roost_store($imap);
    $lock = roost_cache::lock($old->inbox_id());

    try {
        if ($store->inbox_id() !== $old->inbox_id()) {
            throw new roost_failure('the user has just been renamed');
        }
        if ($old->is_old()) {
            (new roost_merge($old->is_aside ? $old : $old->set_old_rows_aside(), $store, new roost_command_book($user)))->run();
        }
    } finally {
        $imap->closeConnection();
        fclose($lock);
    }
}

preg_match_all('/^mupdate_(authname|password):\s*"?(.*?)"?\s*$/m', (string) @file_get_contents(ADMIN_CONF), $settings);
$admin = array_combine($settings[1], $settings[2]);
act_as_roundcube();
putenv('RCUBE_CONFIG_PATH=/var/lib/roundcube/config:/etc/roundcube/roost');
define('INSTALL_PATH', '/var/lib/roundcube/');
require INSTALL_PATH . 'program/include/clisetup.php';

$carried = $deleted = $failures_in_a_row = 0;
$failure = null;

try {
    // If the operator has kept an earlier plugin, that still needs the rows.
    $users = class_exists('roost_data') ? roost_cache::find("preferences LIKE '%roost_inbox%'") : throw new roost_failure('the current plugin is not in use');
    $users = array_filter($users, fn ($old) => $old->inbox_id() !== null && $old->is_old());
    $accounts = $users ? find_accounts() : [];
} catch (roost_failure $error) {
    [$users, $failure] = [[], $error->getMessage()];
}
foreach ($users as $old) {
    try {
        if ($user = $accounts[$old->inbox_id()] ?? null) {
            carry_over($old, $user);
            $carried++;
            $failures_in_a_row = 0;
        } elseif (isset($accounts[''])) {
            $failure ??= "the server of {$accounts['']} does not answer";
        } else {
            $deleted++;
        }
    } catch (roost_failure $error) {
        $failure ??= "$user: {$error->getMessage()}";
        if (++$failures_in_a_row === MAX_FAILURES_IN_A_ROW) {
            break;
        }
    }
}
if ($failure !== null) {
    fwrite(STDERR, preg_replace('/[^ -~]+/', ' ', $failure) . "\n");
    exit(1);
}
if ($users) {
    echo "webmail: contacts and settings are now in Roost (users: $carried; deleted users who were left out: $deleted)\n";
}
