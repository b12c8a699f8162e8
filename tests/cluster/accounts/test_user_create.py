"""`roost user create`: one user and a table of them, on servers that are up, down or failing over."""
import imaplib
import json
import re
import subprocess
import types

import pytest

from local import LocalMurder
from roost import PASSWORD, ROOST, Murder, wait_for

SHA512 = "$6$saltstring$svn8UoSVapNtMuq1ukKS4tPQd8iKwSMHWjl/O817G3uBnIFNjnQJuesI68u4OTLiBFdcbYEdFCoEOfaS35inz1"  # of "Hello world!"
FOLDERS = {"INBOX": "", "Sent": "\\Sent", "Drafts": "\\Drafts", "Trash": "\\Trash", "Junk": "\\Junk", "Archive": "\\Archive"}


@pytest.fixture(scope="module")
def site():
    with LocalMurder(users=("mary",), restart=False) as m:
        yield m


def create(m, *args, text="secret1234\n", check=True):
    return m.roost("user", "create", *args, "--murder", m.dir, text=text, check=check)


def log_in(m, user, password=PASSWORD):
    host, port = m.info["frontends"][0]["imap"].rsplit(":", 1)
    c = imaplib.IMAP4(host, int(port), timeout=60)
    c.login(user, password)
    return c


def folders(c):
    """Their special uses by name."""
    rows = (re.fullmatch(r'\((.*)\) "/" "?(.*?)"?', line.decode()) for line in c.list()[1] if line)
    return {row[2]: " ".join(set(row[1].split()) & set(FOLDERS.values())) for row in rows}


def shown(m, user):
    return types.SimpleNamespace(**json.loads(m.roost("user", "show", user, "--json", "--murder", m.dir).stdout))


def members_in_status(m, server):
    status = json.loads(m.roost("status", "--json", "--murder", m.dir, check=False).stdout)
    return next(row for row in status["servers"] if row["name"] == server)["members"]


def test_a_new_user_has_a_login_and_the_default_folders(site):
    assert create(site, "Nora", "backendb", "--quota", "2M", "--display-name", "Nora Ölz").stdout == "nora: login created\nnora: INBOX created\n"
    c = log_in(site, "nora")
    assert folders(c) == FOLDERS
    assert len(c.lsub()[1]) == len(FOLDERS)
    assert b"STORAGE 0 2048" in c.getquotaroot("INBOX")[1][1][0]
    assert site.lmtp().deliver("a@example.org", ["nora"], b"Subject: hello\r\n\r\n")[0][0] == 250
    nora = shown(site, "nora")
    assert (nora.server, nora.display_name, nora.login, nora.state) == ("backendb", "Nora Ölz", "cluster", "active")

    again = create(site, "nora", text="other\n").stdout
    assert "the password is unchanged" in again and "has an INBOX already" in again
    log_in(site, "nora")


def test_a_host_without_users_file_reads_a_password_only_from_its_own_pipe(site, tmp_path):
    with open(site.dir + "/cli.conf") as f:
        (tmp_path / "admin.conf").write_text(re.sub(r"(?m)^users_file:.*\n", "", f.read()))
    command = f"{ROOST} user create -C {tmp_path}/admin.conf"
    script = f"echo secret1234 | {command} piped; printf 'loop1\\nloop2\\n' | while read name; do {command} $name; true; done"
    said = subprocess.run(["sh", "-c", script], check=True, capture_output=True, text=True).stdout
    assert re.findall(r"(\w+): login created", said) == ["piped"]
    assert re.findall(r"(\w+): INBOX created", said) == ["piped", "loop1", "loop2"]
    log_in(site, "piped")


def test_imap_creates_only_the_inbox(site):
    assert site.imap("admin").create("user/otto")[0] == "OK"
    assert create(site, "otto").stdout == "otto: login created\notto: has an INBOX already\n"
    assert list(folders(log_in(site, "otto"))) == ["INBOX"]
    assert list(folders(site.imap("mary"))) == ["INBOX"]


@pytest.mark.parametrize("args, cause", [
    (["admin"], "privileged"), (["backenda"], "a server's account"), (["anyone"], "rights"), (["a/b"], "'/'"),
    (["ida", "--quota", "100"], "with a unit"), (["ida", "--display-name", "a\nb"], "control characters"),
    (["ivy", "backenda!nowhere"], "no such partition"), ([], "either a NAME or --csv")])
def test_bad_input_names_its_cause(site, args, cause):
    r = create(site, *args, check=False)
    assert r.returncode != 0 and cause in r.stderr and "INBOX created" not in r.stdout


def test_an_unknown_server_leaves_no_login(site):
    assert "no server backendz" in create(site, "zoe", "backendz", check=False).stderr
    assert "login created" in create(site, "zoe").stdout


def test_a_server_that_refuses_the_inbox_leaves_no_login(site):
    for _ in range(2):
        r = create(site, "yves", "backenda!nowhere", "--json", text="first password\n", check=False)
        assert r.returncode == 1 and not json.loads(r.stdout)["users"][0]["login_added"]
        with pytest.raises(imaplib.IMAP4.error, match="AUTHENTICATIONFAILED"):
            log_in(site, "yves", "first password")
    assert "login created" in create(site, "yves").stdout
    assert folders(log_in(site, "yves")) == FOLDERS


def test_an_existing_user_may_have_a_name_that_is_now_refused():
    with Murder(rules={"strict_accounts": None}) as m:
        m.add_frontend()
        m.create_user("a+b")
        assert "has an INBOX already" in m.roost("user", "create", "a+b", text=PASSWORD + "\n").stdout


def test_two_operators_create_one_name(site):
    argv = [ROOST, "user", "create", "twin", "--json", "--murder", site.dir]
    rivals = [subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) for _ in range(2)]
    for number, rival in enumerate(rivals):
        rival.stdin.write(f"password no. {number}\n")
        rival.stdin.close()
    results = [json.load(rival.stdout)["users"][0] for rival in rivals]
    assert [rival.wait() for rival in rivals] == [0, 0] and results[0]["id"] == results[1]["id"]
    winner = [result["login_added"] for result in results].index(True)
    assert not results[1 - winner]["login_added"]
    assert folders(log_in(site, "twin", f"password no. {winner}")) == FOLDERS


@pytest.mark.parametrize("text, names", [("vic\n", ["vic"]), ('\ufeffName\r\n"wes"\r\n\r\n# left\r\nxia,\r\n', ["wes", "xia"])])
def test_a_list_of_names_needs_no_other_column(site, tmp_path, text, names):
    (tmp_path / "names").write_text(text)
    report = json.loads(create(site, "--csv", str(tmp_path / "names"), "--json").stdout)
    assert [(u["name"], u["result"]) for u in report["users"]] == [(name, "created") for name in names]


def test_passwords_that_only_resemble_hashes_are_accepted(site, tmp_path):
    passwords = {"yan": "$y$tem$ecure", "zara": "d4" * 16}
    (tmp_path / "table").write_text("name,password\n" + "".join(f"{name},{password}\n" for name, password in passwords.items()))
    assert "line 3: the password looks like a hexadecimal digest" in create(site, "--csv", str(tmp_path / "table"), check=False).stderr
    assert "may be digests: 1, the first in line 3" in create(site, "--csv", str(tmp_path / "table"), "--allow-hex-passwords").stderr
    for name, password in passwords.items():
        assert folders(log_in(site, name, password)) == FOLDERS


def test_spaces_around_a_password_are_ignored_as_in_the_header_or_reported(site, tmp_path):
    (table := tmp_path / "table").write_text('name, password, quota\nwim,  two words here , 2G\nwanda, " in its quotes", 1G\n')
    assert "with a space: 1, the first in line 3" in create(site, "--csv", str(table)).stderr
    table.write_text("name;password\nwolf; with its space\n")
    assert "with a space: 1, the first in line 2" in create(site, "--csv", str(table)).stderr
    for name, password in ("wim", "two words here"), ("wanda", " in its quotes"), ("wolf", " with its space"):
        assert folders(log_in(site, name, password)) == FOLDERS


def test_a_table_is_checked_before_anybody_is_created(site, tmp_path):
    table = tmp_path / "users.csv"
    site.roost("alias", "add", "desk", "mary", "--murder", site.dir)
    for rows, cause in [("tom,summer2020\n", "first row"), ("name,password\ntom,summer2020\nTom,winter2020\n", "line 3: an earlier line"),
                        (f"name,password\ntom,{SHA512}\n", "is a hash"), ("name,hash\ntom,summer2020\n", "line 2: "),
                        ("name,password,user\ntom,summer2020,red\n", "column 3 repeats"), ('name,password\ntom,"summer2020\nuli,x\n', "line 2: a quote is not"),
                        ("tom summer2020\n", "first row"), ("uli\ntom:summer2020\n", "first row"), ("name,pw\ntom,summer2020\n", "first row"),
                        ("name,password\ntom,{NTLM}" + "d4" * 16, "looks like a hash"),
                        ('name,password\ntom,"summer2020\nuli,x"\n', "has a line break"),
                        ("name,server\ntom,\nuli,backendz\n", "line 3: the cluster has no server"), ("name,quota\ntom,\n,1G\n", "line 3: a user name"),
                        ("name,quota\ntom,\ndesk,\n", "line 3: desk is an alias"), ("name,password\ntom,grünes Blatt\n", "UTF-8")]:
        table.write_text(rows, encoding="latin-1")
        r = create(site, "--csv", str(table), check=False)
        assert r.returncode == 1 and cause in r.stderr and "summer2020" not in r.stderr
    assert "tom" not in site.roost("user", "list", "--murder", site.dir).stdout


@pytest.mark.parametrize("user, separator, end", [("comma", ",", "\n"), ("semicolon", ";", "\r\n"), ("tab", "\t", "\r")])
def test_a_spreadsheet_may_have_a_title_further_columns_and_line_breaks(site, tmp_path, user, separator, end):
    display_name = "Ann Lee" if separator == "\t" else '"Ann\nLee"'
    rows = ["Staff list, by department|||", "|||", "Name|Department|Display name|Password",
            f'{user}1|"Sales\n\n# north|""east"""|{display_name}|secret1234', f"{user}2|||", "```"]
    (table := tmp_path / "users.csv").write_bytes("\n".join(rows).replace("|", separator).replace("\n", end).encode())
    r = create(site, "--csv", str(table))
    assert r.stdout.startswith("2 created") and "column 2 (Department) is not known" in r.stderr and "the header is in line 3" in r.stderr
    found = json.loads(site.roost("user", "search", user, "--json", "--murder", site.dir).stdout)["users"]
    assert [(u["name"], u["display_name"]) for u in found] == [(user + "1", "Ann Lee"), (user + "2", None)]
    log_in(site, user + "1")


def test_a_table_is_created_through_a_failover(site, tmp_path):
    table = tmp_path / "users.csv"
    rows = [f'u{i};{SHA512};;"Doe; U{i}";1G' for i in range(200)]
    table.write_text("\r\n".join(["\ufeffName;Hash;Password;Display Name;Quota", *rows, "pia;;secret1234;;", "mary;;other password;;"]))
    master = site.wait_master("backenda")
    command = subprocess.Popen([ROOST, "user", "create", "--csv", table, "--murder", site.dir], stdout=subprocess.PIPE, text=True)
    wait_for(lambda: site.own_status(master)["registry"]["records"] > 300, "the master has accounts to create", pause=0.001)
    site.kill(master)
    assert command.communicate()[0] == "201 created, 1 existed already, 0 waiting for their server, 0 failed\n"
    site.revive(master)
    listed = json.loads(site.roost("user", "list", "--json", "--murder", site.dir).stdout)["users"]
    created = [user for user in listed if re.fullmatch(r"u\d+", user["name"])]
    assert len(created) == 200 and {user["mailboxes"] for user in created} == {len(FOLDERS)}
    assert {user["server"] for user in created} == {"backenda", "backendb"}
    assert folders(log_in(site, "u199", "Hello world!")) == folders(log_in(site, "pia")) == FOLDERS
    site.imap("mary")


def test_a_server_that_is_down_creates_the_mailboxes_when_it_returns(site):
    site.wait_master("backendb")
    members = site.member_names("backendb")
    site.kill_together(*members)
    wait_for(lambda: not any(member["up"] for member in members_in_status(site, "backendb")), "the directory has noticed")
    r = create(site, "late", "backendb", check=False)
    assert r.returncode == 1 and "gets its INBOX when backendb can create it" in r.stderr
    assert site.lmtp().deliver("a@example.org", ["late"], b"Subject: early\r\n\r\n")[0][0] == 451
    for name in members:
        site.revive(name)
    late = log_in(site, "late")
    wait_for(lambda: late.list()[0] == "OK" and folders(late) == FOLDERS, "the mailboxes exist")
