"""The table of commands: help, examples, generated pages and the option parser. No daemon is needed."""
import re
import runpy
import shlex
import subprocess
from pathlib import Path

import pytest

from roost import ROOST, ROOT

TOP = Path(ROOT)
GENERATOR = runpy.run_path(f"{ROOT}/docs/man/generate")


def run(*words, **kwargs):
    return subprocess.run([ROOST, *words], capture_output=True, text=True, timeout=60, check=False, **{"input": "", **kwargs})


def validate(*words):
    return run("help", "--validate", "--", *words)


def squeeze(text):
    return " ".join(text.split())


@pytest.fixture(name="commands", scope="module")
def read_table():
    return GENERATOR["read_commands"](ROOST)[1:]


def roost_invocations(example):
    """The arguments of each `roost` command in a shell snippet or a crontab. "roost WORD:" begins an error message."""
    start = r"(?:^ *(?:\$ |(?:[\d*/,]+ ){5}\w+ )?|(?:&&|[;(|]) *)(?:sudo |build/)?roost (?![\w-]+:)"
    for arguments in re.findall(start + r"""((?:'[^'\n]*'|"(?:[^"\\\n]|\\.)*"|[^\n&;()<>|#])+)""", example.replace("\\\n", " "), re.M):
        yield shlex.split(arguments)


@pytest.mark.smoke
def test_the_overview_lists_every_command_under_its_task(commands):
    overview = run("--help")
    assert (overview.returncode, overview.stderr) == (0, "") and overview.stdout == run("help").stdout == run().stderr
    groups = dict(re.findall(r"^(\w.*):\n((?:  .*\n)+)", overview.stdout, re.M))
    assert len(groups) > 5
    for c in commands:
        assert " " in c["name"] or re.search(rf"^  {c['name']} +{re.escape(c['summary'])}$", groups[c["group"]], re.M), c["name"]


def test_every_command_in_the_source_is_listed(commands):
    source = "".join(path.read_text() for path in TOP.glob("src/cli/**/*.c"))
    defined = re.findall(r'^const struct cli_command \w+ = \{\n\t\.name = "(.+)"', source, re.M)
    defined += [word + rest for word in re.findall(r"^COLLECTION_COMMANDS\((\w+),", source, re.M) for rest in re.findall(r'\.name = #word "(.+)"', source)]
    assert sorted(defined) == sorted(c["name"] for c in commands)


@pytest.mark.slow
def test_every_command_has_help_with_its_options_and_an_example(commands):
    for c in commands:
        done = run(*c["name"].split(), "--help")
        assert (done.returncode, done.stderr) == (0, "") and done.stdout.startswith(f"usage: roost {c['name']}"), done
        assert max(map(len, done.stdout.splitlines())) <= 80, c["name"]
        for text in c["summary"], c["description"], "Example: " + c["example"], *(o["help"] for o in c["options"]):
            assert squeeze(text) in squeeze(done.stdout), (c["name"], text)
        assert set(re.findall(r"(?<![\w-])(?:--[a-z0-9-]+|-C)", c["usage"])) == {o["name"] for o in c["options"]}, c["name"]
        for sub in commands:
            assert not sub["name"].startswith(c["name"] + " ") or sub["summary"] in done.stdout


@pytest.mark.smoke
@pytest.mark.parametrize("name", ["status", "user", "user create", "setup", "setup install", "help"])
def test_all_ways_to_ask_for_help_agree(name):
    words = name.split()
    results = [run(*form) for form in ([*words, "--help"], [*words, "-h"], ["help", *words], [words[0], "--help", *words[1:]])]
    assert {(r.returncode, r.stdout) for r in results} == {(0, results[0].stdout)}


@pytest.mark.slow
def test_every_example_parses(commands):
    for c in commands:
        name = c["name"].split()
        assert any(words[:len(name)] == name for words in roost_invocations(c["example"])), c["name"]
    for words in {tuple(words) for c in commands for words in roost_invocations(c["example"])}:
        done = validate(*words)
        assert (done.returncode, done.stdout, done.stderr) == (0, "", ""), words


def test_every_command_in_the_manual_parses(commands):
    """Running text may name a command and its options without their arguments."""
    names = {tuple(c["name"].split()): {o["name"] for o in c["options"]} for c in commands} | {(): {"--version"}}

    def is_mention(words):
        name = tuple(word for word in words if not word.startswith("-"))
        return name in names and set(words) <= {*name, *names[name], "--help"}

    found = {}
    for page in TOP / "README.md", *TOP.glob("docs/*.md"), *TOP.glob("docs/reference/*.md"):
        text = page.read_text().replace("$url", "imap://old.example.com")
        blocks = "".join(re.findall(r"^    .*\n|^```(?s:.*?)^```\n", text, re.M))
        inline = "\n".join(map(squeeze, re.findall(r"`((?:sudo |build/)?roost\s[^`]+)`", text)))
        for words in *roost_invocations(blocks), *(words for words in roost_invocations(inline) if not is_mention(words)):
            found[tuple(words)] = page.name
    assert len(found) > 100
    assert [(page, words, done.stderr.partition("\n")[0]) for words, page in found.items() if (done := validate(*words)).returncode != 0] == []


def test_every_option_is_used_and_every_used_option_is_declared(commands):
    """Reading an undeclared option aborts the process, so a typing error in a rare branch must be found here."""
    source = "".join(path.read_text() for path in TOP.glob("src/cli/**/*.c"))
    source = re.sub(r'(?:SETUP_ARGS|site_public_run|setup_run_script)\((?!"roost"|struct)[^;]*;', "", source)  # the options of other programs
    used = set(re.findall(r'(?<!\.name = )"(--[a-z0-9-]+|-C)"', source)) - {"--help", "--version"}
    read_by_the_setup_plan = {"--mupdate", "--frontend", "--public-name"}
    assert used | read_by_the_setup_plan == {o["name"] for c in commands for o in c["options"]}


def test_the_man_pages_are_current():
    committed = {path.name: path.read_text() for path in TOP.glob("docs/man/*.md")}
    assert committed == GENERATOR["pages"](ROOST), "run docs/man/generate"


@pytest.mark.parametrize("line, message", [
    ("stauts", 'unknown command "stauts"; did you mean "status"?'),
    ("help stauts", 'unknown command "stauts"; did you mean "status"?'),
    ("passwd fred", 'unknown command "passwd"; did you mean "user passwd"?'),
    ("xyzzy", 'unknown command "xyzzy"'),
    ("--verison", 'unknown option "--verison"; did you mean "--version"?'),
    ("user craete fred", 'unknown subcommand "craete"; did you mean "create"?'),
    ("user -C file lsit --help", 'unknown subcommand "lsit"; did you mean "list"?'),
    ("setup instal x", 'unknown subcommand "instal"; did you mean "install"?'),
    ("user", "a subcommand is missing"),
    ("user --partition list", "a subcommand is missing"),
    ("user --xyzzy list", 'unknown option "--xyzzy"'),
    ("user delete fred --pur", 'unknown option "--pur"; did you mean "--purge"?'),
    ("user list --murd=dir", 'unknown option "--murd"; did you mean "--murder"?'),
    ("status -check", 'unknown option "-check"; did you mean "--check"?'),
    ("user delete fred --purge=no", "--purge does not take a value"),
    ("user create -", 'unknown option "-"'),
    ("user rename fred", "NEW is missing"),
    ("salvage discard", "ITEM is missing"),
    ("status -C", "-C needs a value"),
    ("status -C a -C b", "-C can be given only once"),
    ("status -C a --murder b", "--murder cannot be combined with -C"),
    ("dump --partition=", "--partition needs a value"),
    ("rebalance --at-once 101", "--at-once takes a number from 1 to 100"),
    ("config check --role back", "--role takes one of backend|frontend|login|mupdate"),
    ("murder", "--dir is required"),
    ("restore --user fred", "--from is required, because backup_url is not set"),
    ("backup", "DIR is missing, and neither this host nor a reachable member has backup_url"),
    ("restore --from d --user a --mailbox b", "--user cannot be combined with --mailbox"),
    ("undelete user.fred --uid 3 --as x", "--messages and --uid cannot be combined with --folders or --as"),
    # An operand or a value could be a password, and is not repeated.
    ("user add fred s3cret", "too many arguments"),
    ("user add fred --password=s3cret", 'unknown option "--password"'),
    ("user add fred -ps3cret", 'unknown option "-p"')])
def test_a_usage_error_names_the_mistake(line, message):
    done = run(*line.split())
    first, second, *_ = done.stderr.splitlines()
    assert (done.returncode, done.stdout, first.partition(": ")[2]) == (2, "", message) and second.startswith("usage: roost ")


@pytest.mark.parametrize("line", [
    "user -C file add fred", "mailbox --murder list find list", "server --yes forget backendb", "salvage --partition p -C file apply",
    "user delete --purge --purge fred", "rebalance --at-once 1 --at-once=2", "sieve check a - -C x -C y --from z",
    "import --maildir -dir fred --skip '' --skip --help", "trace -- -id@example.org", "standby list backenda ignored"])
def test_valid_forms(line):
    done = validate(*shlex.split(line))
    assert (done.returncode, done.stderr) == (0, "")


def test_values_and_operands_reach_the_command(tmp_path):
    (tmp_path / "-script").write_text('require ["envelope", "variables", "fileinto"]; if envelope :matches "from" "*" { fileinto "${1}"; }')
    done = run("sieve", "--from", "first@example.org", "run", "--from=a=b@example.org", "--", "-script", "-",
               cwd=tmp_path, input="Subject: x\n\ny\n", env={"POSIXLY_CORRECT": "1"})
    assert done.returncode == 0 and 'fileinto "a=b@example.org"' in done.stdout, done


@pytest.mark.smoke
@pytest.mark.parametrize("line, status", [("roost status --check --xyzzy", 3), ("roost status --check -C /nonexistent", 3),
                                          ("roost status -C /nonexistent", 1), ("roost murder --dir /dev/null --pairs 0", 1), ("roost backend", 2)])
def test_special_exit_statuses(line, status):
    assert run(*line.split()[1:]).returncode == status
