/* site.c - starts and stops the daemons of site.h. The target contains the complete program. */
#include "site.h"

#include <errno.h>
#include <net/if.h>
#include <netinet/in.h>
#include <sched.h>
#include <signal.h>
#include <stdatomic.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "file.h"
#include "local_socket.h"
#include "partition_files.h"
#include "password_hash.h"
#include "thread.h"
#include "users_private.h"

int roost_main(int argc, char **argv);
#define main roost_main
#include "../../../src/main.c"
#undef main

#define EXIT_SKIPPED 77
#define IN_SITE "FUZZ_IN_SITE" /* in the environment of the programs that the daemons start */
#define COMMON_KEYS \
	"proxyservers: proxy\nvirtdomains: userid\ndefaultdomain: example.org\nlogin_delay_ms: 0\n" \
	"log_level: error\nlog_target: stderr\n"
#define PROXY_KEYS "mupdate_authname: proxy\nproxy_authname: proxy\nproxy_password: " SITE_PASSWORD "\n"

/* The linker defines these in a build for libFuzzer. */
extern uint8_t __start___sancov_cntrs[] __attribute__((weak)), __stop___sancov_cntrs[] __attribute__((weak));

bool site_has_login_process __attribute__((weak));

static struct {
	struct arena arena;
	const char *dir, *users_file, *login_socket;
	struct buffer hash;
	pid_t directory, frontend, login;
	pthread_t backend;
	atomic_bool is_stopping;
} site;

static void write_file(const char *path, const char *text)
{
	FILE *f = fopen(path, "we");

	FUZZ_CHECK(f != NULL && fputs(text, f) >= 0 && fclose(f) == 0);
}

static void enter_own_network(void)
{
	const unsigned uid = getuid(), gid = getgid();
	struct ifreq loopback = { .ifr_name = "lo", .ifr_flags = IFF_UP };
	int fd;

	if (unshare(CLONE_NEWNET) != 0) {
		if (unshare(CLONE_NEWUSER | CLONE_NEWNET) != 0) {
			perror("skipped: cannot create a network namespace");
			exit(EXIT_SKIPPED);
		}
		write_file("/proc/self/setgroups", "deny");
		write_file("/proc/self/uid_map", arena_printf(&site.arena, "%u %u 1", uid, uid));
		write_file("/proc/self/gid_map", arena_printf(&site.arena, "%u %u 1", gid, gid));
	}
	fd = socket(AF_INET, SOCK_DGRAM, 0);
	FUZZ_CHECK(ioctl(fd, SIOCSIFFLAGS, &loopback) == 0);
	file_close(&fd);
}

/* The partial pages at both ends hold other data too, and stay private. */
static void share_counters_with_children(void)
{
	const uintptr_t page = (uintptr_t)getpagesize();
	const uintptr_t start = ((uintptr_t)__start___sancov_cntrs + page - 1) / page * page;
	const uintptr_t end = (uintptr_t)__stop___sancov_cntrs / page * page;

	FUZZ_CHECK(start >= end || mmap((void *)start, end - start, PROT_READ | PROT_WRITE,
	                                MAP_SHARED | MAP_ANONYMOUS | MAP_FIXED, -1, 0) != MAP_FAILED);
}

/* A daemon examines the file at most once in a millisecond, so the next users are listed in advance. */
void site_admit_users(unsigned number)
{
	const struct bytes hash = buffer_bytes(&site.hash);
	struct buffer text = { 0 };

	for (struct bytes names = BYTES_LIT("admin proxy server"); names.n > 0;) {
		buffer_add(&text, bytes_cut(&names, ' '));
		buffer_addf(&text, ":%.*s\n", BYTES_FMT(hash));
	}
	for (unsigned i = number; i <= number + 1; i++)
		buffer_addf(&text, "ann%u:%.*s\nbob%u:%.*s\n", i, BYTES_FMT(hash), i, BYTES_FMT(hash));
	FUZZ_CHECK(file_replace(site.users_file, buffer_bytes(&text), 0600, NULL));
	buffer_fini(&text);
}

static char *write_config(const char *role, const char *own_keys)
{
	char *path = arena_printf(&site.arena, "%s/%s.conf", site.dir, role);

	write_file(path,
	           arena_printf(&site.arena, "configdirectory: %s/%s\nusers_file: %s\nadmins: admin\n" COMMON_KEYS "%s",
	                        site.dir, role, site.users_file, own_keys));
	return path;
}

static char *write_mail_config(const char *role, int first_port, const char *own_keys)
{
	return write_config(role,
	                    arena_printf(&site.arena,
	                                 "member: %s\nloops: 1\nlmtp_fuzzy_mailbox_match: yes\n"
	                                 "mupdate_server: 127.0.0.1\nmupdate_port: %d\nmupdate_password: " SITE_PASSWORD
	                                 "\n"
	                                 "imap_listen: 127.0.0.1:%d\nlmtp_listen: 127.0.0.1:%d\n"
	                                 "pop3_listen: 127.0.0.1:%d\nsieve_listen: 127.0.0.1:%d\n%s",
	                                 role, SITE_DIRECTORY, first_port, first_port + 1, first_port + 2,
	                                 first_port + 3, own_keys));
}

static int run_role(char *role, char *config)
{
	return roost_main(4, (char *[]){ "roost", role, "-C", config, NULL });
}

static pid_t start_child(char *role, char *config)
{
	const pid_t pid = fork();

	FUZZ_CHECK(pid >= 0);
	if (pid > 0)
		return pid;
	FUZZ_CHECK(prctl(PR_SET_PDEATHSIG, SIGKILL) == 0);
	exit(run_role(role, config));
}

static void stop_child(pid_t pid)
{
	int status;

	FUZZ_CHECK(kill(pid, SIGTERM) == 0 && TEMP_FAILURE_RETRY(waitpid(pid, &status, 0)) == pid && status == 0);
}

static void *run_backend(void *config)
{
	FUZZ_CHECK(run_role("backend", config) == 0 && site.is_stopping);
	return NULL;
}

int site_connect(enum site_port port)
{
	const struct sockaddr_in to = { .sin_family = AF_INET,
		                        .sin_port = htons((uint16_t)port),
		                        .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };

	for (;; thread_sleep_us(10000)) {
		int fd = port == SITE_LOGIN ? local_connect(site.login_socket, SOCK_STREAM, 0)
		                            : socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

		FUZZ_CHECK(waitpid(site.directory, NULL, WNOHANG) == 0);
		FUZZ_CHECK(site.frontend == 0 || waitpid(site.frontend, NULL, WNOHANG) == 0);
		FUZZ_CHECK(site.login == 0 || waitpid(site.login, NULL, WNOHANG) == 0);
		if (port == SITE_LOGIN ? fd >= 0 : connect(fd, (const struct sockaddr *)&to, sizeof(to)) == 0)
			return fd;
		file_close(&fd);
	}
}

/* Its administrator has no password, so that no input can run an administrator's command. */
static void start_login_process(void)
{
	char *shared = arena_printf(&site.arena, "%s/separated.conf", site.dir);
	char *own = arena_printf(&site.arena, "%s/login.conf", site.dir);

	site.login_socket = arena_printf(&site.arena, "%s/login/socket", site.dir);
	write_file(shared, arena_printf(&site.arena,
	                                "member: separated\nlogin_socket: %s\nloops: 1\nadmins: nobody\n"
	                                "mupdate_server: 127.0.0.1\nmupdate_port: %d\n" COMMON_KEYS,
	                                site.login_socket, SITE_DIRECTORY));
	write_file(own, arena_printf(&site.arena,
	                             "frontend_config: %s\nconfigdirectory: %s/login\nusers_file: %s\n"
	                             "ticket_key: 0123456789abcdef0123456789abcdef\n"
	                             "mupdate_password: " SITE_PASSWORD "\n" PROXY_KEYS,
	                             shared, site.dir, site.users_file));
	site.login = start_child("login", own);
}

static void start_daemons(void)
{
	const char *directory = arena_printf(&site.arena, "servers: server\nmupdate_listen: 127.0.0.1:%d\n",
	                                     SITE_DIRECTORY);
	const char *frontend = arena_printf(&site.arena,
	                                    PROXY_KEYS "http_listen: 127.0.0.1:%d\npublic_name: mail.example.org\n"
	                                               "public_ports: imaps=993 submission=587 https=443\n",
	                                    SITE_HTTP);
	const char *backend =
		arena_printf(&site.arena,
	                     "servername: server\nmupdate_authname: server\npartition-default: %s/mail\n"
	                     "sendmail: /bin/true\nsieve_spam_header: X-Spam-Score\nsieve_virus_header: X-Virus\n"
	                     "jmap_cache: 16M\ndav_cache: 16M\nmailbox_cache: 16M\n",
	                     site.dir);

	site.directory = start_child("mupdate", write_config("mupdate", directory));
	(void)close(site_connect(SITE_DIRECTORY));
	site.frontend = start_child("frontend", write_mail_config("frontend", SITE_IMAP, frontend));
	if (site_has_login_process)
		start_login_process();
	FUZZ_CHECK(pthread_create(&site.backend, NULL, run_backend,
	                          write_mail_config("backend", SITE_BACKEND, backend)) == 0);
	(void)close(site_connect(SITE_BACKEND));
}

/* An orderly end lets the sanitizer look for leaks in each daemon. */
static void stop_daemons(void)
{
	site.is_stopping = true;
	stop_child(site.frontend);
	if (site_has_login_process)
		stop_child(site.login);
	FUZZ_CHECK(raise(SIGTERM) == 0 && pthread_join(site.backend, NULL) == 0);
	stop_child(site.directory);
	FUZZ_CHECK(store_remove_tree(site.dir, 10, NULL));
}

int LLVMFuzzerInitialize(int *argc, char ***argv)
{
	const char *parent = getenv("TMPDIR");
	struct users_key key;

	if (getenv(IN_SITE) != NULL)
		exit(roost_main(*argc, *argv));
	FUZZ_CHECK(setenv(IN_SITE, "1", 1) == 0);
	enter_own_network();
	site.dir = mkdtemp(arena_printf(&site.arena, "%s/roost-fuzz.XXXXXX", parent != NULL ? parent : "/tmp"));
	FUZZ_CHECK(site.dir != NULL && users_key_make(BYTES_LIT(SITE_PASSWORD), 1, &key, NULL));
	site.users_file = arena_printf(&site.arena, "%s/users", site.dir);
	password_hash_of_key(&key, &site.hash);
	site_admit_users(SITE_FIRST_USERS);
	share_counters_with_children();
	start_daemons();
	/* libFuzzer saves the input in its own handlers, and would not replace those of the backend. */
	(void)signal(SIGABRT, SIG_DFL);
	(void)signal(SIGINT, SIG_DFL);
	return atexit(stop_daemons);
}
