"""Debian's PostfixAdmin, which creates its own tables in a database of databases.py and fills them by its own code. Needs root."""
import shutil
import subprocess
from pathlib import Path

import pytest

import scratch
from debian_trees import Tree
from roost import PASSWORD, free_port

TREE = Tree("PostfixAdmin", "bookworm", ["postfixadmin", "php-cli", "php-pgsql", "php-mysql", "php-mbstring"])
HOME = "/usr/share/postfixadmin"
PHP = "/usr/bin/php8.2", "-n", *(f"-dextension={name}" for name in "pdo mysqlnd pdo_mysql pdo_pgsql mbstring ctype iconv".split())
# It looks up no domain, and nothing listens at the port of its mail server.
SETTINGS = """<?php $CONF = array_merge($CONF, ['configured' => true, 'database_port' => {port}, 'emailcheck_resolve_domain' => 'NO', 'quota' => 'YES',
    'smtp_server' => '127.0.0.1', 'smtp_port' => {mail_port}, 'vacation' => 'YES', 'vacation_domain' => 'autoreply.example.org']);"""
OWNER = {"postgresql": f"CREATE USER owner PASSWORD '{PASSWORD}'; GRANT ALL ON SCHEMA public TO owner;"
                       "ALTER DEFAULT PRIVILEGES FOR ROLE owner GRANT SELECT ON TABLES TO roost;",
         "mariadb": f"CREATE USER owner@'127.0.0.1' IDENTIFIED BY '{PASSWORD}'; GRANT ALL ON mail.* TO owner@'127.0.0.1';"}


class PostfixAdmin:
    def __init__(self, db):
        if reason := TREE.why_unavailable():
            pytest.skip(reason)
        self.etc = Path(scratch.directory("roost-postfixadmin."))
        settings = shutil.copytree(TREE.fetch() / "etc/postfixadmin", self.etc / "postfixadmin")
        driver = {"postgresql": "pgsql", "mariadb": "mysqli"}[db.kind]
        (settings / "dbconfig.inc.php").write_text(f"<?php $dbtype = '{driver}'; $dbserver = '127.0.0.1'; $dbname = 'mail'; $dbuser = 'owner'; $dbpass = '{PASSWORD}';")
        (settings / "config.local.php").write_text(SETTINGS.format(port=db.port, mail_port=free_port()))
        db.run("DROP TABLE domain, alias_domain, alias, mailbox;" + OWNER[db.kind])
        self.php(f"chdir('{HOME}/public'); require 'upgrade.php';")

    def run(self, *words):
        done = subprocess.run(TREE.command(*PHP, *words, etc=self.etc), stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=300, check=False)
        assert done.returncode == 0 and "Error" not in done.stdout + done.stderr, done.stdout[-3000:] + done.stderr

    def php(self, code):
        self.run("-r", f"define('POSTFIXADMIN_CLI', 1); require '{HOME}/common.php'; {code}")

    def cli(self, *words):
        self.run(f"{HOME}/scripts/postfixadmin-cli.php", *words)

    def add_mailbox(self, address, *options):
        self.cli("mailbox", "add", address, "--password", PASSWORD, "--password2", PASSWORD, "--welcome_mail", "0", *options)

    def set_away(self, address, subject, text, first_day, last_day):
        """As the user's page does it."""
        self.php(f"(new VacationHandler('{address}'))->set_away('{subject}', '{text}', 0, '{first_day}', '{last_day}') or exit(1);")
