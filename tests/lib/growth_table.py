"""Every command and route, for test_two_sizes.py and bench/growth. The rows run in order. Each section can then be repeated alone on the same site.

A row is `roost WORDS`, `[CALLER] METHOD PATH [BODY]`, `imap COMMAND`, `jmap METHOD ARGUMENTS`, `dav TEXT`, or `site FUNCTION` of growth_site.Site.
`<a|b>` makes a row for each alternative, and `-> name=member` keeps a member of the result as $name. $n differs in each round. A row may begin with marks:

    -   it only prepares others
    !   it is refused, because the site lacks what it needs
    ?   it is refused without restrict_backends
    &   the daemons' work afterwards belongs to it

The fillers are in big.example, and the rest of the site is in one.example."""
import collections
import re

Row = collections.namedtuple("Row", "text marks keeps reason")


def expand(line):
    choice = re.search(r"<([^<>]*\|[^<>]*)>", line)
    return [row for word in choice[1].split("|") for row in expand(line.replace(choice[0], word, 1))] if choice else [line.strip()]


def rows(text, reason=None, **words):
    """With a REASON, their cost may grow in proportion to the site."""
    for name, word in words.items():
        text = text.replace(name, word)
    parts = [re.fullmatch(r"([-!?&]*) ?(.*?)(?: -> (.*))?", row) for line in text.split("\n") if line.strip() for row in expand(line)]
    return [Row(part[2].strip(), part[1], part[3], reason) for part in parts]


LISTS = """
    <|boss> GET /<users|aliases|groups|folders|quotas|domains|sessions|tokens|audit|jobs|deleted-users>?limit=$page
    GET /<users|aliases|groups|folders|quotas>?limit=$page&domain=big.example
    GET /users?limit=$page&<usage=true|reverse=true|blocked=true|rooms=true|after=user0000005|domain=example.org|domain=one.example&sort=used>
    GET /users?q=<nobody|FLINTSTONE|user0000007@big|info@one.example>
    GET /<aliases|groups>?q=nobody
    GET /quotas?limit=$page&all=true
    GET /mailboxes?limit=$page<|&server=backendb|&after=one>
    GET /<status|servers|servers/backenda|frontends|certificates|graphs|events|backups|admins|partitions|moves|archive|queue|settings|problems/host_down|openapi.json>
    GET /<missing-users|quarantine|standby|script-failures|mailboxes/one.example!user.ann>
    roost <status|graphs|history|audit|top|queue|archive status|sieve failing>
    roost <admin|domain|token|session|partition|quarantine|standby|queue> list
    roost login <slowed|unblock 192.0.2.7>
    GET /slowed-addresses
    DELETE /slowed-addresses/192.0.2.7
    roost <alias|quota|folder|acl> list --domain one.example
    roost acl list --user $ann
    GET /rights?<user=$ann|domain=one.example>
    roost user <blocked|missing|jobs|search flintstone|search --rooms|search --domain one.example|list --search flintstone>
    roost mailbox <find one.example!user.ann|list backendb>
    roost undelete --users --list --limit $page
    roost wait <ready|in-sync|spare> -C $member
    roost salvage list -C $member
    imap LIST "" <*|%>
    jmap Principal/query {"filter": {"text": "user0000007"}}
    dav user0000007
"""

USER_COMMANDS = """
    & roost user create c$n@big.example backenda --password-stdin --hash
    roost user <show|disable|enable|confirm|limit|vacation|forward|senders|send-as|reset-link|gather|lock> c$n@big.example
    roost user <unlock|passwd> c$n@big.example --hash
    roost user set c$n@big.example --display-name Cleo
    roost user app-password <add|revoke> c$n@big.example phone
    roost admin <appoint|dismiss> c$n@big.example
    roost factor <list c$n@big.example|remove c$n@big.example --all|require>
    roost session end c$n@big.example
    roost quota <set c$n@big.example 1G|show c$n@big.example|remove c$n@big.example>
    roost sieve <put $ann work $dir/script|activate $ann work|list $ann|deactivate $ann|delete $ann work|check $dir/script>
    roost export c$n@big.example --maildir $dir/export$n
    roost import --maildir $dir/export$n c$n@big.example --state $dir/state$n
    & roost user move c$n@big.example <backendb|backenda>
    & roost user rename c$n@big.example d$n@big.example
    & roost user delete d$n@big.example
    roost user <confirm --all|switch --all|import-logins $dir/logins>
"""

USER_ROUTES = """
    & POST /users {"name": "e$n@big.example", "password_hash": "$hash", "server": "backenda"}
    GET /users/e$n@big.example<|/usage|/quota|/send-limit|/factors|/move-check?server=backendb>
    PATCH /users/e$n@big.example<|/quota> {"quota": "1G"}
    DELETE /users/e$n@big.example/<quota|sessions>
    PUT /users/e$n@big.example/send-limit {"limit": 5}
    POST /users/e$n@big.example/<lock|gather>
    POST /users/e$n@big.example/unlock {"password_hash": "$hash"}
    POST /users/e$n@big.example/reset-link -> link=url
    anybody POST /password-reset/check {"secret": "$link"}
    anybody POST /password-reset {"secret": "$link", "password": "another long password"}
    DELETE /users/e$n@big.example/reset-link
    <PUT|DELETE> /<admins|domains/big.example/admins>/e$n@big.example
    & POST /users/e$n@big.example/move {"server": "<backendb|backenda>"}
    & PATCH /users/e$n@big.example {"name": "f$n@big.example"}
    & DELETE /users/f$n@big.example
    & POST /deleted-users/f$n@big.example/restore
    & POST /user-imports {"users": [{"name": "g$n@big.example", "server": "backenda"}]} -> job=id
    GET /jobs/$job
    POST /login-imports {"text": "lena:$hash"}
    POST /login-confirmations
    PUT /users/$ann/scripts/work {"text": "keep;"}
    PATCH /users/$ann/scripts/work {"active": false}
    GET /users/$ann/scripts<|/work>
    DELETE /users/$ann/scripts/work
    POST /script-checks {"text": "keep;"}
"""

SETTINGS = """
    PUT BASE/vacation {"enabled": false}
    PUT BASE/forwarding {"addresses": []}
    PUT BASE/senders/far.example {"action": "block"}
    POST BASE/app-passwords {"name": "phone"}
    <PUT|DELETE> BASE/send-as/boss@one.example
    PUT BASE/shares/boss@one.example {"access": "read"}
    PUT BASE/read-state {"read_state": "separate"}
    GET BASE/<vacation|forwarding|senders|send-as|app-passwords|shares|read-state>
    DELETE BASE/<senders/far.example|app-passwords/phone|shares/boss@one.example>
    - site delete_things
    GET BASE/deleted-messages -> id=id
    POST BASE/deleted-messages/restore {"ids": ["$id"]}
    GET BASE/deleted-folders -> id=id
    POST BASE/deleted-folders/restore {"ids": ["$id"]}
    GET BASE/deleted-items -> id=id
    POST BASE/deleted-items/restore {"id": "$id"}
    <PUT|DELETE> BASE/calendars/home/feed
"""

COLLECTION_ROUTES = """
    POST BASE {"id": "office"}
    GET BASE
    PATCH BASE/office {"name": "Work"}
    PUT BASE/office/shares/boss@one.example {"access": "read"}
    DELETE BASE/office/shares/boss@one.example
    POST BASE/office/import $KIND
    POST BASE/office/export
    POST BASE/office/rewind {"to": "2001-01-01T00:00:00Z", "dry_run": true}
    DELETE BASE/office
"""

COLLECTION_COMMANDS = """
    roost KIND <create $ann work|list $ann|set $ann work --name Work|import $ann work $dir/KIND|export $ann work>
    roost KIND <share|unshare> $ann work boss@one.example
    roost KIND <rewind $ann work --to 2001-01-01 --dry-run|delete $ann work>
"""

SHARING = """
    roost calendar feed $ann home
    roost undelete user/$ann --list
    roost folder <create a$n@big.example backenda|rename a$n@big.example b$n@big.example|list --user $ann>
    roost folder read-state b$n@big.example shared
    roost user share $ann boss@one.example <read|none>
    roost group create team@big.example
    roost acl <set b$n@big.example group:team@big.example read|show b$n@big.example>
    roost group <add team@big.example $filler|show team@big.example|remove team@big.example $filler>
    roost acl remove b$n@big.example group:team@big.example
    roost <group delete team@big.example|folder delete b$n@big.example>
    roost import-site --virtual $dir/virtual
    roost alias <add x@big.example $filler x@far.example|show x@big.example|set x@big.example --hidden|list --user $filler|remove x@big.example $filler|delete x@big.example>
    POST /folders {"name": "c$n@big.example", "server": "backenda"}
    PUT /folders/c$n@big.example/read-state {"read_state": "shared"}
    GET /folders/c$n@big.example/read-state
    PATCH /folders/c$n@big.example {"name": "d$n@big.example"}
    PATCH /folders/d$n@big.example/quota {"quota": "1G"}
    PUT /folders/d$n@big.example/rights/$filler {"rights": "read"}
    GET /folders/d$n@big.example<|/quota|/rights|/move-check?server=backendb>
    & POST /folders/d$n@big.example/move {"server": "backendb"}
    DELETE /folders/d$n@big.example</quota|/rights/$filler|>
    POST /groups {"name": "team@big.example"}
    POST /groups/team@big.example/members {"members": ["$filler"]}
    GET /groups/team@big.example<|/members>
    DELETE /groups/team@big.example</members/$filler|>
    POST /aliases {"address": "x@big.example", "forwards": ["x@far.example"]}
    POST /aliases/x@big.example/targets {"targets": ["$filler"]}
    GET /aliases/x@big.example
    PATCH /aliases/x@big.example {"hidden": true}
    DELETE /aliases/x@big.example</targets/$filler|>
    roost rule <block far.example|refuse .iso|list|remove far.example .iso> --domain big.example
    roost rule footer big.example< --text Notice|| --remove>
    PUT /domains/big.example/footer {"text": "Notice"}
    <GET|DELETE> /domains/big.example/footer
    roost rule test $filler --from pat@far.example
    POST /rules {"action": "block", "value": "far.example", "site": true}
    GET /rules<?limit=$page|/test?to=$filler&from=pat@far.example>
    DELETE /rules?value=far.example&site=true
"""

DOMAINS = """
    roost domain <create|suspend|resume|limit> a$n.example
    roost domain <set a$n.example --max-users 5|show big.example>
    roost <dkim create|dkim show|dkim rotate|dkim activate --force|dkim import --key $dir/key --selector own|dns> a$n.example
    POST /domains {"name": "b$n.example"}
    PATCH /domains/b$n.example {"max_users": 5}
    POST /domains/b$n.example/<suspend|resume|dkim|dkim/rotate>
    POST /domains/b$n.example/dkim/activate {"force": true}
    POST /domains/b$n.example/dkim/import {"selector": "own", "private_key": $key}
    GET /domains/big.example<|/dns|/dns/check|/dkim|/send-limit|/factor-rule>
    PUT /domains/big.example/send-limit {"limit": null}
    roost rule <device fax@big.example --login|device-list|device-remove fax@big.example>
    POST /devices {"address": "fax@big.example", "networks": ["192.0.2.40"]}
    GET /devices<|/fax@big.example>
    PATCH /devices/fax@big.example {"limit": 20}
    POST /devices/fax@big.example/password {}
    DELETE /devices/fax@big.example</password|>
    PUT <|/domains/big.example>/factor-rule {"required_of": "nobody"}
"""

ACCESS = """
    roost token create billing users:read --json -> id=id
    roost token revoke $id
    POST /tokens {"name": "billing", "scopes": ["users:read"]} -> id=id
    DELETE /tokens/$id
    anybody POST /login<|/confirmation|/webmail> {"name": "$ann", "password": "$password"}
    GET /<login|login/factors|login/factor-offer|factor-rule>
    POST /qr-codes {"text": "text"}
    DELETE /login
    GET /account<|/sessions>
    DELETE /account/sessions
    PUT /account/password {"password": "another long password"}
    - roost user passwd $ann --hash
"""

SERVERS = """
    roost queue <retry|hold|release|delete --yes> --all
    POST /queue/<retry|hold|release|delete> {"all": true}
    roost server undrain backendb
    POST /servers/backendb/undrain
    roost <clock confirm --yes|crash retry --all|config confirm --yes|archive resume|archive recall>
    POST /archive/<recall|resume>
"""

HAND_OVERS = """
    & roost failover backenda
    & POST /servers/backenda/failover
"""

REFUSED = """
    ! roost <quarantine release 1|quarantine delete 1|standby adopt user.x|standby drop user.x|user adopt x|user recreate $ann|user lookup $ann>
    ! roost <promote backenda x|server forget backendb|frontend forget frontend1|mailbox give-up x|partition drain backendb!x backendb!x>
    ? roost server trust backendb
    ! POST /<quarantine/1/release|standby/user.x/adopt|users/x/adopt|missing-users/$ann/recreate|jobs/$job/cancel|servers/backendb/forget|servers/x/give-up>
    ! DELETE /<quarantine/1|standby/user.x|frontends/frontend1|users/$ann/move|folders/Sales@one.example/move|users/$ann/factors/1|login/factors/1>
    ! POST /servers/backenda/promote {"member": "x"}
    ! POST /servers/backendb/partitions/x/drain {"target_server": "backendb", "target_partition": "x"}
    ! GET /source-entries/$ann
    ! POST /login/factors {"kind": "totp"}
    ! anybody POST /login/sso {"code": "1", "state": "1"}
"""

OWNERS = "/users/$ann", "/account"
KINDS = {"calendar": "calendars", "addressbook": "address-books"}

SECTIONS = [
    *map(rows, (LISTS, USER_COMMANDS, USER_ROUTES)),
    *(rows(SETTINGS, BASE=owner) for owner in OWNERS),
    *(rows(COLLECTION_ROUTES, BASE=f"{owner}/{path}", KIND=kind) for owner in OWNERS for kind, path in KINDS.items()),
    *(rows(COLLECTION_COMMANDS, KIND=kind) for kind in KINDS),
    *map(rows, (SHARING, DOMAINS, ACCESS, REFUSED, SERVERS, HAND_OVERS)),
    # docs/reference/scale.md lists the rest.
    rows("<GET /trace?user=|roost trace --user >$ann", "it reads the trace record, which grows up to `trace_size`"),
    rows("roost rule <allow|remove> far.example --site", "it looks for the sender's mail in the trace record"),
    rows("""roost session <record $ann|recording $ann|record $ann --stop>
            PUT /users/$ann/recording {}
            <GET|DELETE> /users/$ann/recording""", "it reads the frontends' recordings, which grow up to an eighth of `trace_size`"),
    rows("GET /users/$ann/refused-logins", "it reads two lists of the audit log, which grow up to 10,000 entries"),
    rows("roost <user list|user search|alias list|group list|folder list|quota list|mailbox list|undelete --users --list|mupdate export -C $mupdate>", "it prints the complete site"),
    rows("""- roost user create i$n@big.example backenda --password-stdin --hash
            roost user leave i$n@big.example --share-with $filler
            POST /users/i$n@big.example/leave""", "it looks for the user in every group and all forwarding"),
    rows("GET /users?limit=$page&q=user", "`total` counts all matches"),
    rows("GET /users?limit=$page&sort=<used|last_login>", "no index has these figures, because deliveries and logins would have to update it"),
    rows("GET /<mailboxes|folders|quotas>?q=nobody", "no index has the parts of mailboxes' names"),
    rows("<roost acl list|GET /rights?limit=$page>", "no index has the folders that users have shared"),
    rows("""roost user <gather|rebind> --all
            POST /gather
            POST /source-rebinds {"all": true}
            roost mailbox check -C $member
            roost server drain backendb
            POST /servers/backendb/drain
            roost rebalance
            POST /rebalance
            - roost server undrain backendb""", "it examines every user"),
    rows("""- roost domain create <d|e>$n.example
            roost domain delete d$n.example
            DELETE /domains/e$n.example""", "it checks every ACL for the domain's names"),
    rows("""& roost <backup $dir/backup$n|compact> -C $member
            - roost user create h$n@big.example backenda --password-stdin --hash
            & POST /users/h$n@big.example/purge
            - roost domain create c$n.example
            & POST /domains/c$n.example/purge {"confirm": "c$n.example"}""", "it copies or erases a server's files"),
]
ROWS = [row for section in SECTIONS for row in section]

NOT_RUN = {
    "It is a daemon, or starts some": "backend, frontend, login, mupdate, mupdate etcd, demo, queue serve, host serve, queue serve-copies",
    "It gives orders to a service of this host": "queue hand-over, queue drop-damaged",
    "It runs a test cluster": "murder",
    "It needs no cluster": "help, config check, config convert, sieve run",
    "It writes the files of this host": "setup, setup install, setup invite, setup join, setup renew-due, setup separate, setup watch-address, user add, user del, archive new-key",
    "It works with the plan that only root can read": "host list, host add, host replace, host rename, host remove, host maintenance, host alone",
    "It works with the site's settings and secrets": "config set, config unset, config show, config adopt, setup move, setup new-secrets, cyrus admit, cyrus end",
    "It works on a bucket": "archive init, archive drop-holds, adopt-storage",
    "It reads or replaces all files of a daemon": "dump, verify, partition remove, rebuild, reindex, replace, restore, resync, mupdate convert, mupdate import",
    "It works on the files that a failover has salvaged": "salvage show, salvage apply, salvage discard, salvage take",
    "It is a client of a server that the operator names": "sieve audit, user compare, test-alert, cyrus move",
}
