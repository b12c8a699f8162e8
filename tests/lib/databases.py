"""PostgreSQL and MariaDB on loopback, with PostfixAdmin's main tables in the database "mail", which the user "roost" can read."""
import glob
import os
import shutil
import signal
import subprocess
import tempfile

import scratch
from certificates import certificate
from roost import PASSWORD, free_port, wait_for

TABLES = """
CREATE TABLE domain (domain varchar(255) {latin} PRIMARY KEY, backupmx boolean DEFAULT false, active boolean DEFAULT true);
CREATE TABLE alias_domain (alias_domain varchar(255) {latin} PRIMARY KEY, target_domain varchar(255) {latin}, active boolean DEFAULT true);
CREATE TABLE alias (address varchar(255) {latin} PRIMARY KEY, goto text {latin}, active boolean DEFAULT true);
CREATE TABLE mailbox (username varchar(255) {latin} PRIMARY KEY, password varchar(255), name varchar(255), quota bigint DEFAULT 0,
                      created {time} DEFAULT '2020-01-01 00:00:00', active boolean DEFAULT true);
"""


def quoted(value):
    return str(value) if isinstance(value, int) else "'" + value.replace("'", "''") + "'"


class Database:
    process = None

    def insert(self, table, **row):
        self.run(f"INSERT INTO {table} ({', '.join(row)}) VALUES ({', '.join(map(quoted, row.values()))})")

    def run(self, sql, database="mail"):
        done = subprocess.run(self.client(database), input=sql, capture_output=True, text=True, timeout=60, check=False)
        assert done.returncode == 0, done.stderr
        return done.stdout

    def make_certificate(self):
        """It is for 127.0.0.1, and is its own CA."""
        self.cert, self.key = certificate(self.dir)
        self.key.chmod(0o600)
        for path in (self.cert, self.key) if self.account else ():
            shutil.chown(path, self.account["user"])

    def start(self):
        with open(self.dir + "/log", "ab") as log:
            self.process = scratch.popen(self.server(), stdout=log, stderr=log, cwd=self.dir, **self.account)
        wait_for(self.answers, f"{self.kind} serves", timeout=90, pause=0.2)

    def answers(self):
        return subprocess.run(self.client(self.first_database), input=b"SELECT 1", capture_output=True, check=False).returncode == 0

    def stop(self):
        self.process.send_signal(self.stop_signal)
        self.process.wait(60)

    def remove(self):
        self.stop()
        shutil.rmtree(self.dir)


class PostgreSQL(Database):
    kind, first_database, stop_signal = "postgresql", "postgres", signal.SIGINT
    programs = next(iter(glob.glob("/usr/lib/postgresql/*/bin/initdb")), "").removesuffix("initdb")
    is_installed = bool(programs)

    def __init__(self):
        # The server refuses to run as root, and another user cannot enter TMPDIR.
        self.dir = tempfile.mkdtemp(prefix="roost-postgresql.", dir="/dev/shm" if os.access("/dev/shm", os.W_OK) else "/tmp")
        self.account = {"user": "nobody"} if os.geteuid() == 0 else {}
        self.port = free_port()
        if self.account:
            shutil.chown(self.dir, "nobody")
        subprocess.run([self.programs + "initdb", "-D", "data", "-U", "root", "--no-sync", "--no-locale", "-E", "UTF8", "--wal-segsize=1",
                        "--auth-local=trust", "--auth-host=scram-sha-256"], cwd=self.dir, stdout=subprocess.DEVNULL, check=True, **self.account)
        self.make_certificate()
        self.start()
        self.run(f"ALTER DATABASE template1 RENAME TO mail; CREATE USER roost PASSWORD '{PASSWORD}';", "postgres")
        self.run(TABLES.format(latin="", time="timestamptz") + "GRANT SELECT ON ALL TABLES IN SCHEMA public TO roost;")

    def server(self):
        settings = {"fsync": "off", "shared_buffers": "2MB", "autovacuum": "off", "jit": "off", "listen_addresses": "127.0.0.1",
                    "port": self.port, "unix_socket_directories": self.dir, "max_connections": 30,
                    "ssl": "on", "ssl_cert_file": self.cert, "ssl_key_file": self.key}
        return [self.programs + "postgres", "-D", "data", *(f"--{key}={value}" for key, value in settings.items())]

    def client(self, database):
        return [self.programs + "psql", "-XqtA", "-v", "ON_ERROR_STOP=1", "-h", self.dir, "-p", str(self.port), "-U", "root", database]


class MariaDB(Database):
    kind, first_database, stop_signal, account = "mariadb", "mysql", signal.SIGTERM, {}
    is_installed = bool(shutil.which("mariadb-install-db") and shutil.which("mariadb"))

    def __init__(self, innodb=False):
        self.dir, self.port = scratch.directory("roost-mariadb."), free_port()
        engine = ["--innodb-buffer-pool-size=16M", "--innodb-log-file-size=4M"] if innodb else ["--skip-innodb", "--default-storage-engine=MyISAM"]
        self.options = ["--no-defaults", f"--datadir={self.dir}/data", f"--tmpdir={self.dir}", *engine,
                        "--aria-pagecache-buffer-size=1M", "--key-buffer-size=1M", *["--user=root"] * (os.geteuid() == 0)]
        # Without --rpm, it looks up the host's name and changes the owner of a system directory.
        subprocess.run(["mariadb-install-db", *self.options, "--rpm", "--auth-root-authentication-method=normal", "--skip-test-db",
                        "--skip-name-resolve"], capture_output=True, check=True)
        self.make_certificate()
        self.start()
        self.run(f"CREATE DATABASE mail CHARACTER SET utf8mb4; CREATE USER roost@'127.0.0.1' IDENTIFIED BY '{PASSWORD}';"
                 "GRANT SELECT ON mail.* TO roost@'127.0.0.1';", "mysql")
        self.run(TABLES.format(latin="COLLATE latin1_general_ci", time="datetime"))

    def server(self):
        return ["/usr/sbin/mariadbd", *self.options, "--bind-address=127.0.0.1", f"--port={self.port}", f"--socket={self.dir}/socket",
                "--skip-name-resolve", f"--ssl-cert={self.cert}", f"--ssl-key={self.key}"]

    def client(self, database):
        return ["mariadb", "--no-defaults", "-BN", "--default-character-set=utf8mb4", f"--socket={self.dir}/socket", "-u", "root", database]
