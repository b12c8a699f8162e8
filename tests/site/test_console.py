"""The administrators' console in headless Chromium. With ROOST_PICTURES=DIR, each page is also saved there."""
import contextlib
import imaplib
import signal

import pytest
from selenium.webdriver.common.keys import Keys

from browser import Page, chromium
from fixtures import with_rules
from local import ADMIN, LocalMurder, password_of
from roost import SMALL_SEGMENTS, Raw, wait_for

NAMING = {"virtdomains": "userid", "defaultdomain": "example.org"}
MARKUP = "<img src=x onerror=alert(1)><b>"


def start_cluster(rules=None):
    return LocalMurder(users=(), frontends=2, restart=False, settings={**SMALL_SEGMENTS, **NAMING}, frontend_settings={**NAMING, "login_trusted_networks": "127.0.0.1 ::1"},
                       rules=rules).start()


@contextlib.contextmanager
def frozen(m, *names):
    for name in names:
        m.kill(name, signal.SIGSTOP)
    try:
        yield
    finally:
        for name in names:
            m.kill(name, signal.SIGCONT)


def run(m, *args, text=None):
    return m.roost(*args, "--murder", m.dir, text=text).stdout


def add_user(m, name, *args):
    run(m, "user", "create", name, *args, text=password_of(name) + "\n")
    wait_for(lambda: accepts(m, name, password_of(name)), f"{name} can log in")


def accepts(m, name, password):
    host, port = m.info["frontends"][0]["imap"].rsplit(":", 1)
    with imaplib.IMAP4(host, int(port), timeout=60) as c, contextlib.suppress(imaplib.IMAP4.error):
        return c.login(name, password)
    return False


def deliver(m, to, subject, sender="Bob Ross <bob@example.net>", message_id="<1@example.net>"):
    message = f"From: {sender}\r\nSubject: {subject}\r\nMessage-ID: {message_id}\r\n\r\ntext\r\n"
    assert m.lmtp().deliver("bob@example.net", [to], message.encode())[0][0] == 250


def empty_inbox(m, user):
    with m.imap(user, mailbox="INBOX") as c:
        c.store("1:*", "+FLAGS", r"\Deleted")
        c.expunge()


def subjects(m, user):
    with m.imap(user, mailbox="INBOX") as c:
        return [c.fetch(n, "BODY.PEEK[HEADER.FIELDS (SUBJECT)]")[1][0][1].decode().strip() for n in c.search(None, "ALL")[1][0].split()]


@pytest.fixture(scope="module")
def browser():
    with chromium() as driver:
        yield driver


@pytest.fixture
def page(m, browser):
    page = Page(browser, f"http://{m.info['frontends'][0]['api']}/")
    page.log_in("admin", ADMIN)
    yield page
    page.assert_clean()


def submit(page, action, values=None):
    """Complete the open dialog."""
    page.fill(values or {})
    page.click(action)
    page.wait_closed()


@pytest.mark.installed
def test_fail_a_server_over(m, page):
    old = m.wait_master("backenda")
    heir = m.replica("backenda")
    page.click("Fail over backenda")
    assert page.focused() == "Cancel"
    page.look("fail-over")
    page.press(Keys.ESCAPE)
    page.wait_closed()
    assert page.focused() == "Fail over backenda" and m.master("backenda") == old

    page.click("Fail over backenda")
    submit(page, "Fail over")
    page.wait_text(".toast", f"{heir} is now the master of backenda.")
    assert m.wait_master("backenda") == heir
    page.wait_text("[data-key=backenda]", f"{heir} Master")
    page.click("Events")
    page.wait_text("tbody", heir)
    page.look("events")


def test_drain_a_server(m, page):
    page.click("Drain backendb")
    submit(page, "Drain")
    page.wait_text("main [role=status]", "Done")
    page.click("Overview")
    page.wait_text("[data-key=backendb]", "Drained 0 mailboxes")
    page.click("Undrain backendb")
    submit(page, "Undrain")
    page.control("Drain backendb")


@pytest.mark.installed
def test_create_a_domain_and_a_user(m, page):
    page.click("Domains")
    page.click("New domain")
    page.fill({"Name": "example.com", "Quota of the domain": "plenty", "Quota of new users": "1.5 GB"})
    page.click("Create domain")
    page.wait_text("dialog [role=alert]", "“plenty” is not a size")
    page.look("new-domain")
    submit(page, "Create domain", {"Quota of the domain": "50G"})
    page.wait_text("main", "1.5 GiB each")
    page.wait_text(".dns tbody", "MX")

    page.click("New user")
    page.fill({"Name": "ann", "Display name": "Ann Lee"})
    page.click("Generate")
    password = page.control("Password").get_property("value")
    page.look("new-user")
    submit(page, "Create user")
    page.wait_text("h1", "ann@example.com")
    page.wait_text("main", "of 1.5 GiB")
    assert accepts(m, "ann@example.com", password)
    page.look("user")

    page.click("example.com")
    page.click("Add an administrator")
    page.fill({"User": "ann"})
    page.click("Add")
    page.confirm(ADMIN)
    page.wait_closed()
    page.wait_text(".lines", "ann@example.com")
    page.look("domain")
    page.click("Domains")
    page.look("domains")


def test_limit_suspend_and_erase_a_domain(m, page):
    page.click("Domains")
    page.click("New domain")
    submit(page, "Create domain", {"Name": "unpaid.example", "Limit on users": "5"})
    page.wait_text("main", "0 of 5")
    page.click("Suspend domain")
    submit(page, "Suspend")
    page.wait_text("main", "This domain is suspended")
    page.look("suspended-domain")
    page.click("Resume domain")
    submit(page, "Resume")
    page.wait_text("main", "Suspend domain")
    add_user(m, "ann@unpaid.example")
    page.click("Delete domain")
    page.fill({"Type the domain's name to confirm": "unpaid.example"})
    page.click("Delete domain")
    page.wait_text("dialog [role=alert]", "still has users")
    page.control("Erase all its users and mail").click()
    submit(page, "Delete domain")
    page.wait_text("main", "unpaid.example: deleted")


def test_the_address_book_and_the_expiry_of_a_domain(m, page):
    m.roost("domain", "create", "team.example")
    add_user(m, "ida@team.example")
    m.roost("alias", "add", "all@team.example", "ida@team.example")
    for route, button, box, result in [("domains/team.example", "Change the address book", "Show the users to each other", "Users see each other"),
                                       ("users/ida@team.example", "Change the entry in the address book", "Hide this address", "Hidden"),
                                       ("aliases/all@team.example", "Change the entry in the address book", "Hide this address", "Hidden")]:
        page.open("/" + route)
        page.click(button)
        page.control(box).click()
        page.look("address-book-" + route.partition("/")[0])
        submit(page, "Save")
        page.wait_text("main", result)

    def expiry():
        shown = m.json("domain", "show", "team.example", "--murder", m.dir)
        return shown["trash_expire_days"], shown["junk_expire_days"]
    page.open("/domains/team.example")
    page.click("Change the expiry of Trash")
    page.wait_text("dialog", "already in these folders will be deleted")
    page.fill({"Mail in Trash": "Delete it after some days", "Days in Trash": "7", "Mail in Junk": "Never delete it"})
    page.look("domain-expiry")
    submit(page, "Save")
    page.wait_text("main", "Deleted after 7 days")
    assert expiry() == (7, "never")
    page.click("Change the expiry of Junk")
    submit(page, "Save", {"Mail in Junk": "Follow the site's default"})
    assert expiry() == (7, None)


def test_change_a_password_by_keyboard(m, page):
    add_user(m, "kim")
    page.tab_to("Users")
    page.press(Keys.ENTER)
    page.wait_text("h1:focus", "Users")
    page.tab_to("Search users")
    page.press("kim")
    page.wait_text(".list [role=status]", "1 result")
    page.tab_to("kim")
    page.press(Keys.ENTER)
    page.wait_text("h1:focus", "kim")
    page.settle()
    page.tab_to("Change the password")
    page.press(Keys.SPACE)
    assert page.focused() == "New password"
    page.press("another-secret", Keys.ENTER)
    page.wait_text(".notices[role=status]", "The password was changed.")
    page.settle()
    assert page.focused() == "Change the password"
    assert accepts(m, "kim", "another-secret") and not accepts(m, "kim", password_of("kim"))


def test_find_and_restore_a_message(m, page):
    add_user(m, "finn")
    deliver(m, "finn@example.org", "Our offer", message_id="<offer@example.net>")
    deliver(m, "finn@example.org", "Lunch on Friday")
    page.click("Find a message")
    page.fill({"Id or name": "<offer@example.net>"})
    page.click("Look up")
    page.wait_text("main", "Last seen in")
    page.look("trace")

    empty_inbox(m, "finn")
    page.open("/users/finn")
    page.click("Recent mail")
    page.wait_text("tbody", "bob@example.net")
    page.look("trace-user")
    page.click("Restore")
    page.fill({"User": "finn"})
    page.click("Show deleted mail")
    page.click("Our offer")
    page.look("user-deleted")
    page.click("Restore selected")
    page.wait_text(".toast", "Restored 1 message.")
    assert subjects(m, "finn") == ["Subject: Our offer"]
    page.click("Storage")
    page.wait_text("tbody", "INBOX 1")
    page.look("user-storage")


def test_move_a_user(m, page):
    add_user(m, "mia", "backenda")
    deliver(m, "mia@example.org", "Before the move")
    page.open("/users/mia")
    page.click("Move the user")
    page.wait_text("dialog select", "backendb")
    submit(page, "Move", {"Server": "backendb"})
    page.wait_text("main [role=status]", "Done")
    page.look("job")
    page.click("Open the user")
    page.wait_text("main", "Server backendb")
    assert subjects(m, "mia") == ["Subject: Before the move"]
    page.click("Moves and jobs")
    page.wait_text("tbody", "mia Done")
    page.look("jobs")


def test_limit_lock_and_unlock_a_user(m, page):
    add_user(m, "robbed")
    run(m, "sieve", "put", "robbed", "main", "-", "--activate", text=f'redirect "thief@example.net"; # {MARKUP}\n')
    page.open("/users/robbed")
    page.click("Change the limit on sending")
    submit(page, "Save", {"Recipients an hour": "40"})
    page.wait_text("main", "40 recipients an hour")
    page.click("Lock stolen account")
    page.click("Lock account")
    page.wait_text("dialog pre", MARKUP)
    page.look("user-locked")
    submit(page, "Close")
    assert not accepts(m, "robbed", password_of("robbed"))
    page.click("Unlock the user")
    page.click("Keep the forwarding, reply and script")
    submit(page, "Unlock", {"New password": "a new long password"})
    assert accepts(m, "robbed", "a new long password")


def test_unblock_an_address(m, page):
    add_user(m, "clerk")
    frontend = m.info["frontends"][1]
    with contextlib.closing(Raw(int(frontend["imap"].rpartition(":")[2]), source="127.0.9.1")) as office:
        office.send("a LOGIN clerk wrong\r\n")
        wait_for(lambda: "127.0.9.1" in run(m, "login", "slowed"), "the address is slowed")
    page.open("/users/clerk/logins")
    page.wait_text("main", "127.0.9.1 frontend2 1")
    page.look("slowed-addresses")
    page.click("Unblock 127.0.9.1")
    submit(page, "Unblock")
    page.wait_text("main", "No address is slowed.")


def test_disable_rename_delete_and_restore_a_user(m, page):
    add_user(m, "old")
    deliver(m, "old@example.org", "Kept")
    with contextlib.closing(m.imap("old", mailbox="INBOX").sock):
        page.open("/users/old/logins")
        page.wait_text("tbody", "IMAP")
        page.look("user-logins")
        page.click("Disconnect all")
        submit(page, "Disconnect")
        page.wait_text("main", "No client is connected.")
    page.click("Account")
    page.click("Disable the user")
    submit(page, "Disable")
    assert not accepts(m, "old", password_of("old"))
    page.click("Enable the user")
    submit(page, "Enable")
    page.click("Change the quota")
    submit(page, "Save", {"Quota": "500 MiB"})
    page.wait_text("main", "of 500 MiB")
    page.click("Rename the user")
    submit(page, "Rename", {"New name": "new"})
    page.wait_text("h1", "new")
    assert "new" in m.roost("alias", "show", "old", "--murder", m.dir)

    page.click("Delete user")
    submit(page, "Delete user", {"Type the user's name to confirm": "new"})
    page.wait_text("h1", "Users")
    page.click("Restore")
    page.look("restore")
    page.click("Restore new")
    submit(page, "Restore")
    page.wait_text("main [role=status]", "Done")
    assert accepts(m, "new", password_of("old"))


def test_aliases_groups_and_shared_folders(m, page):
    add_user(m, "sam")
    page.click("Groups")
    page.click("New group")
    submit(page, "Create group", {"Name": "staff"})
    page.click("Add members")
    submit(page, "Add", {"Members": "sam"})
    page.wait_text("tbody", "sam")
    page.click("Shared folders")
    page.click("New folder")
    submit(page, "Create folder", {"Name": "Support"})
    page.click("Share the folder")
    submit(page, "Share", {"With": "group:staff", "Rights": "Read and write"})
    page.wait_text("tbody", "group:staff Read and write")
    page.look("folder")

    page.click("Aliases")
    page.click("New alias")
    submit(page, "Create alias", {"Address": "help@example.org", "Deliver to": "sam", "Shared folder": "Support"})
    page.wait_text("tbody", "Support Shared folder")
    page.look("alias")
    deliver(m, "help@example.org", "Help")
    assert subjects(m, "sam") == ["Subject: Help"]
    with m.imap("sam") as c:
        assert c.select('"Shared Folders/Support"') == ("OK", [b"1"])
    for route in "aliases", "groups", "groups/staff", "folders":
        page.open("/" + route)
        page.look(route.replace("groups/staff", "group"))

    page.open("/aliases/help@example.org")
    page.click("Remove Support")
    submit(page, "Remove")
    page.click("Delete alias")
    submit(page, "Delete alias")
    assert "help@" not in run(m, "alias", "list")


def test_filters(m, page):
    add_user(m, "fay")
    page.open("/users/fay/filters")
    page.click("New script")
    page.fill({"Name": "sort", "Script": "file away;"})
    page.click("Save")
    page.confirm(ADMIN)
    page.wait_text("dialog [role=alert]", "Line 1")
    page.look("new-script")
    submit(page, "Save", {"Script": 'if header :contains "subject" "spam" { discard; }'})
    page.click("Activate sort")
    page.wait_text("tbody", "sort Active")
    for subject in "spam", "ham":
        deliver(m, "fay@example.org", subject, message_id=f"<{subject}@example.net>")
    assert subjects(m, "fay") == ["Subject: ham"]
    page.click("Change the reply")
    page.fill({"Message": "I am away."})
    submit(page, "Save")
    assert "I am away." in run(m, "user", "vacation", "fay")
    page.fill({"Address or domain": "example.com"})
    page.click("Add")
    page.wait_text("main", "Blocked")
    assert "block example.com" in run(m, "user", "senders", "fay")
    page.look("user-filters")


def test_search_and_paging(m, page, tmp_path):
    names = [f"pupil{n:03}" for n in range(60)]
    (tmp_path / "users.csv").write_text("\n".join(["name,quota", *(name + ",1G" for name in names)]))
    run(m, "user", "create", "--csv", str(tmp_path / "users.csv"))
    page.click("Users")
    page.look("users")
    page.fill({"Search users": "pupil"})
    page.wait_text(".list [role=status]", "60 results")
    page.click("Next")
    page.wait_text(".pager", "51–60 of 60")
    page.click("pupil059")
    page.wait_text("h1", "pupil059")
    page.driver.back()
    assert page.control("Search users").get_property("value") == "pupil"
    for first in "pupil059", "pupil000":
        page.click("Name")
        page.wait_text("tbody tr", first)
    page.wait_text("tbody tr", "of 1\u00a0GiB")
    page.fill({"Search users": "nobody"})
    page.wait_text("main", "Nothing matches “nobody”.")


def test_tokens_and_the_audit_log(page):
    page.click("API tokens")
    page.click("New token")
    page.fill({"Name": "billing", "Users": "Read"})
    page.look("new-token")
    page.click("Create token")
    page.confirm(ADMIN)
    page.wait_text("dialog", "not shown again")
    secret = page.text("dialog .copyable code")
    page.click("Close")
    page.wait_text("tbody", "users:read")
    page.look("tokens")

    def status():
        return page.script("return fetch('/api/v1/users', {credentials: 'omit', headers: {Authorization: arguments[0]}}).then(r => r.status)",
                           "Bearer " + secret)
    assert status() == 200
    page.click("Revoke billing")
    submit(page, "Revoke")
    assert status() == 401
    page.click("Audit log")
    page.wait_text("tbody", "billing admin Done")
    page.look("audit")
    page.script("visible('tbody button')[1].click()")
    page.wait_text("dialog", "name: billing")
    page.look("audit-record")


def test_an_administrator_is_appointed_and_dismissed(m, page):
    for name in "olive", "oscar":
        add_user(m, name)
    run(m, "admin", "appoint", "olive")
    page.log_in("olive", password_of("olive"))
    page.click("Administrators")
    page.wait_text("tbody", "admin In the configuration file")
    page.click("New administrator")
    page.fill({"User": "oscar"})
    page.click("Appoint")
    page.confirm(password_of("olive"))
    page.wait_closed()
    page.wait_text("tbody", "oscar Appointed")
    page.look("administrators")
    page.click("Dismiss oscar")
    submit(page, "Dismiss")
    page.click("Dismiss olive")
    page.click("Dismiss")
    page.control("Password")
    assert run(m, "admin", "list").split() == ["NAME", "SOURCE", "admin", "configuration", "site_commands", "configuration"]


@pytest.mark.installed
@with_rules({"strict_accounts": None})  # it refuses such a name
def test_markup_and_long_names_stay_text(m, page):
    name = "o'hara&co#1?" + "w" * 50
    add_user(m, name, "--display-name", MARKUP + "W" * 200)
    deliver(m, name + "@example.org", MARKUP + "W" * 500, sender=f'"{MARKUP}" <bob@example.net>', message_id="<script>")
    empty_inbox(m, name)
    with m.imap(name) as c:
        assert c.create(f'"{MARKUP}"')[0] == c.delete(f'"{MARKUP}"')[0] == "OK"

    def check(picture, selector, text=MARKUP):
        page.wait_text(selector, text)
        assert page.script("return document.querySelectorAll('main img, main b, main script').length") == 0
        page.look("markup-" + picture)
    page.click("Users")
    page.fill({"Search users": "hara"})
    page.wait_text(".list [role=status]", "1 result")
    check("users", "tbody")
    page.click(name)
    check("user", ".facts")
    page.click("Deleted mail")
    check("deleted", "label.check")
    page.click("Restore " + MARKUP)
    check("notice", ".toast")
    page.open("/users/" + MARKUP)
    check("missing", "h1")
    page.open("/users/%E0%A4%A")
    page.wait_text("h1", "Page not found")


def test_an_expired_session_keeps_what_was_typed(m, page):
    page.click("Users")
    page.click("New user")
    page.fill({"Name": "late", "Password": "late-secret"})
    page.wait_text("dialog select", "backendb")
    page.forget_cookies()
    page.click("Create user")
    page.wait_text("dialog", "Your session has expired")
    page.look("expired")
    page.press(Keys.ESCAPE)
    page.wait_text("dialog [role=alert]", "Your session has expired.")
    page.click("Create user")
    page.wait_text("dialog", "Log in again")
    submit(page, "Log in", {"Password": ADMIN})
    page.wait_text("h1", "late")
    assert accepts(m, "late", "late-secret")


def test_a_change_whose_answer_was_lost_can_be_repeated(page):
    page.click("Groups")
    page.click("New group")
    page.script("const real = fetch; window.fetch = (...args) => { window.fetch = real; return real(...args).then(() => Promise.reject()); }")
    page.fill({"Name": "once"})
    page.click("Create group")
    page.wait_text("dialog [role=alert]", "The change may have been made.")
    page.script("const real = fetch; window.fetch = async () => (window.fetch = real, Response.json({detail: 'still running'}, {status: 409}))")
    page.click("Create group")
    page.wait_text("dialog [role=alert]", "still running")
    submit(page, "Create group")
    page.wait_text("h1", "once")


def test_a_change_in_a_new_dialog_is_not_a_repetition(m, page):
    page.click("Groups")
    page.click("New group")
    page.script("const real = fetch; window.fetch = (...args) => { window.fetch = real; return real(...args).then(() => Promise.reject()); }")
    page.fill({"Name": "twice"})
    page.click("Create group")
    page.wait_text("dialog [role=alert]", "The change may have been made.")
    submit(page, "Cancel")
    run(m, "group", "delete", "twice")
    page.click("New group")
    submit(page, "Create group", {"Name": "twice"})
    assert "twice" in run(m, "group", "list")


def test_a_change_is_reported_after_its_dialog_was_closed(page):
    page.click("Groups")
    page.click("New group")
    page.script("const real = fetch; window.fetch = (...args) => new Promise(r => { window.fetch = real; window.send = () => r(real(...args)); })")
    page.fill({"Name": "slow"})
    page.click("Create group")
    submit(page, "Cancel")
    page.click("Aliases")
    page.wait_text("h1", "Aliases")
    page.script("send()")
    page.wait_text(".toast", "slow was created.")
    assert page.script("return location.hash") == "#/aliases"


def test_who_may_use_the_console(m, page):
    run(m, "domain", "create", "school.test")
    for name in "boss@school.test", "eve@school.test", "outsider":
        add_user(m, name)
    run(m, "domain", "set", "school.test", "--add-admin", "boss")
    page.click("Log out")
    page.control("Log in")
    page.look("login")
    for password, problem in ("wrong", "The name or the password is wrong."), (password_of("outsider"), "outsider is not an administrator."):
        page.fill({"Name": "outsider", "Password": password})
        page.click("Log in")
        page.wait_text("[role=alert]", problem)

    page.log_in("boss@school.test", password_of("boss@school.test"))
    page.wait_text("tbody", "eve@school.test")
    page.look("domain-administrator")
    routes = page.script("return visible('nav a').map(a => a.hash.slice(1))")
    assert "/cluster" not in routes and "/trace" not in routes
    for route in [*routes, "/domains/school.test", *(f"/users/eve@school.test{tab}" for tab in ("", "/storage", "/logins", "/filters", "/deleted"))]:
        page.open(route)
        page.settle()
        assert page.script("return visible('.problem .banner').map(e => e.innerText)") == [] and "outsider" not in page.text(), route
    page.click("Users")
    page.click("New user")
    submit(page, "Create user", {"Name": "tom"})
    page.wait_text("h1", "tom@school.test")
    page.open("/cluster")
    page.wait_text("h1", "Page not found")


def test_backups_and_a_healthy_cluster(m, page, tmp_path):
    page.click("Backups")
    page.wait_text("tbody", "backenda Never")
    for server in m.info["servers"]:
        m.roost("backup", "-C", m.daemon(m.replica(server))["config"], str(tmp_path / server))
    run(m, "backup", "--test", str(tmp_path / "backenda"))
    page.open("/backups")
    page.wait_text("tbody", "backenda Just now Passed")
    page.wait_text("tbody", "backendb Just now Not tested yet")
    page.look("backups")
    page.click("Overview")
    page.wait_text(".verdict", "All is well")
    page.look("cluster")


def test_a_problem_is_shown_with_its_cure(m, page):
    replica = m.replica("backendb")
    m.kill(replica)
    try:
        page.wait_text(".verdict h2", f"Member {replica} is down")
        page.wait_text(".verdict", f"Users are served, and no mail is lost. backendb: {replica} down")
        page.wait_text("main", f"systemctl start roost-backend@{replica}")
        page.wait_text("[data-key=backendb]", f"{replica} Down")
        assert "Fail over" not in page.text("[data-key=backendb]")
        page.look("cluster-problem")
    finally:
        m.revive(replica)
    page.wait_text(".verdict", "All is well")


def test_without_the_directory(m, page):
    page.wait_text(".verdict", "All is well")
    m.kill("mupdate")
    try:
        page.wait_text(".verdict", "Directory is down")
        assert "Fail over" not in page.text()
        page.wait_text(".notices", "may be out of date")
        page.look("cluster-no-directory")
    finally:
        m.revive("mupdate")
    page.wait_text(".verdict", "All is well")
    wait_for(lambda: "out of date" not in page.text(".notices"), "the warning has gone")


def test_stop_a_move(m, page):
    add_user(m, "stays", "backenda")
    page.open("/users/stays")
    page.click("Move the user")
    page.wait_text("dialog select", "backendb")
    with frozen(m, *m.member_names("backendb")):
        submit(page, "Move", {"Server": "backendb"})
        page.wait_text("main [role=status]", "Running")
        page.click("Moves and jobs")
        page.wait_text("tbody", "stays From backenda to backendb")
        page.look("moves")
        page.click("Stop moving stays")
        submit(page, "Stop the move")
    page.wait_text("tbody", "stays Failed")
    page.open("/users/stays")
    page.wait_text("main", "Server backenda")


def test_old_data_is_never_green(m, page):
    def color():
        return page.script("return getComputedStyle(document.querySelector('.verdict .icon')).color")
    page.wait_text(".verdict", "All is well")
    green = color()
    with frozen(m, "frontend1"):
        page.wait_text("[role=alert]", "The data below is from")
        assert color() != green
        page.look("cluster-stale")
    wait_for(lambda: color() == green, "the page is current again")
