<?php
// From `roost setup --webmail`, which runs this as root with the path of `roost`: carries over the data that an earlier release
// has left in Roundcube's database, without waiting for its users to log in. The exit status is 1 if it should be repeated.

const ADMIN_CONF = '/etc/roost/admin.conf';
const MAX_FAILURES_IN_A_ROW = 20;

function send_message($socket, ...$values)
{
    fwrite($socket, json_encode($values, JSON_INVALID_UTF8_SUBSTITUTE) . "\n");
}

// Null: the other process has ended.
function receive_message($socket)
{
    stream_set_timeout($socket, 86400);
    return json_decode((string) fgets($socket), true);
}

// This is all that root does. The other process chooses no option and no file.
function serve_commands($socket, $roost)
{
    while ($request = receive_message($socket)) {
        [$command, $user, $book, $input] = array_map('strval', $request);
        $words = match ($command) {
            'list' => ['--json', '--', $user],
            'export' => ['--', $user, $book],
            'import' => ['--', $user, $book, '-'],
        };
        $files = [tmpfile(), tmpfile(), tmpfile()];
        fwrite($files[0], $input);
        rewind($files[0]);
        $status = proc_close(proc_open([$roost, 'addressbook', $command, '-C', ADMIN_CONF, ...$words], $files, $pipes));
        array_map('rewind', $files);
        send_message($socket, $status, stream_get_contents($files[1]), stream_get_contents($files[2]));
    }
}

// www-data can write the database, so the process that reads it must be unable to become root again. This returns only in
// that process, with a socket to serve_commands().
function give_up_root($roost)
{
    $account = posix_getpwnam('www-data');
    $sockets = stream_socket_pair(STREAM_PF_UNIX, STREAM_SOCK_STREAM, 0);
    $child = $account && $sockets ? pcntl_fork() : -1;

    if ($child > 0) {
        fclose($sockets[1]);
        serve_commands($sockets[0], $roost);
        fclose($sockets[0]);
        exit(pcntl_waitpid($child, $status) === $child && $status === 0 ? 0 : 1);
    }
    // PHP looks for libraries in the current directory, and a new session has no access to root's terminal.
    if ($child < 0 || !chdir('/') || posix_setsid() < 0
        || !posix_initgroups($account['name'], $account['gid']) || !posix_setgid($account['gid']) || !posix_setuid($account['uid'])) {
        fwrite(STDERR, "cannot start a process as www-data\n");
        exit(1);
    }
    fclose($sockets[0]);
    return $sockets[1];
}

// A user's address book, for roost_merge. An administrator cannot reach it by CardDAV.
class roost_command_book
{
    const CARDS_PER_IMPORT = 200;

    private $id;

    public function __construct(private $user)
    {
    }

    // Returns the output of `roost addressbook COMMAND`.
    private function run($command, $input = '')
    {
        global $root;

        send_message($root, $command, $this->user, $this->id, $input);
        [$status, $output, $errors] = receive_message($root) ?? exit(1);
        return $status === 0 ? $output : throw new roost_failure(trim("$errors $output"));
    }

    public function cards()
    {
        $cards = [];

        $this->id = roost_dav::choose_book(array_column(json_decode($this->run('list'), true)['collections'], 'id'));
        foreach (preg_split('/^END:VCARD\r?$/mi', $this->run('export')) as $text) {
            $card = new roost_card($text);
            $cards[$card->uid()] = $card;
        }
        return $cards;
    }

    public function store($cards)
    {
        foreach (array_chunk($cards, self::CARDS_PER_IMPORT) as $batch) {
            $this->run('import', implode(array_map(fn ($card) => $card->text(), $batch)));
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
    $store = new roost_store($imap, str_contains($user, '@') ? $user : "$user@" . rcube::get_instance()->config->get('username_domain'));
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
$root = give_up_root($argv[1]);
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
