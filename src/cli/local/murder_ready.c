/* murder_ready.c - from started to serving: wait for every daemon, give each user an INBOX. */
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "clock.h"
#include "cluster.h"
#include "http_get.h"
#include "imap_client.h"
#include "murder_private.h"
#include "names.h"

#define READY_MS 60000
#define STEP_MS 30
#define ASK_MS 1000
#define IMAP_MS 30000
#define REPORT_MS 20000

bool murder_nap(unsigned ms)
{
	struct timespec t = { .tv_sec = ms / 1000, .tv_nsec = (long)(ms % 1000) * 1000000 };
	sigset_t wanted;
	int signo;

	(void)sigemptyset(&wanted);
	(void)sigaddset(&wanted, SIGINT);
	(void)sigaddset(&wanted, SIGTERM);
	(void)sigaddset(&wanted, SIGHUP);
	(void)sigaddset(&wanted, SIGCHLD);
	signo = sigtimedwait(&wanted, NULL, &t);
	return signo > 0 && signo != SIGCHLD;
}

/* A login process has no port. Its frontend is not ready without it. */
static bool daemon_is_ready(const struct daemon *d)
{
	return d->kind == DAEMON_LOGIN || http_get(daemon_address(d, "admin_listen"), "/readyz", ASK_MS) == 200;
}

/* After a restore, the directory lacks the mailboxes of a server until that server has reported them. */
static bool are_mailboxes_awaited(const struct murder *m)
{
	struct fault ignored;
	struct cluster c;
	bool is_awaited;

	if (!cluster_read(m->client, &c, &ignored))
		return true;
	is_awaited = bytes_of(c.awaited).n > 0;
	cluster_fini(&c);
	return is_awaited;
}

static bool pause_unless_stopped(struct fault *why)
{
	return !murder_nap(STEP_MS) ||
	       fault_set(why, FAULT_TRANSIENT, "stopped by a signal before the cluster was ready");
}

bool murder_wait_ready(struct murder *m, struct fault *why)
{
	uint64_t end = clock_mono_ms() + READY_MS;
	size_t at = 0;

	while (at < m->count) {
		bool has_changed;

		if (!murder_reap(m, false, &has_changed, why))
			return false;
		if (daemon_is_ready(&m->daemons[at])) {
			at++;
			continue;
		}
		if (clock_mono_ms() >= end)
			return fault_set(why, FAULT_OPERATOR, "%s did not become ready within %d s; see %s/log/%s.log",
			                 m->daemons[at].name, READY_MS / 1000, m->dir, m->daemons[at].name);
		if (!pause_unless_stopped(why))
			return false;
	}
	/* A server that never reports does not prevent the start; `roost status` names it. */
	for (end = clock_mono_ms() + REPORT_MS; clock_mono_ms() < end;) {
		if (!are_mailboxes_awaited(m) && !murder_site_awaits_restriction(m))
			break;
		if (!pause_unless_stopped(why))
			return false;
	}
	return true;
}

/* One IMAP command as the administrator, through a frontend. */
static bool imap_do(const struct murder *m, const char *address, const char *command, struct fault *why)
{
	const struct client_stream_options options = { .scheme = "imap",
		                                       .address = address,
		                                       .is_plain = true,
		                                       .user = config_string(m->client, "mupdate_authname"),
		                                       .password = config_string(m->client, "mupdate_password"),
		                                       .open_timeout_ms = IMAP_MS,
		                                       .idle_timeout_ms = IMAP_MS };
	struct imap_client *c = imap_client_new(client_stream_new(&options));
	struct fault cause;
	const bool ok = imap_client_run(c, bytes_of(command), NULL, NULL, &cause);

	imap_client_free(&c);
	return ok || fault_set(why, FAULT_OPERATOR, "%s: %s", command, cause.what);
}

/* The internal name, by the rules of the frontends. */
static struct bytes inbox_of(const struct murder *m, const char *user)
{
	const struct names names = names_of(m->daemons[m->count - 1].config, BYTES_NONE, true);
	struct buffer stored = { 0 }, inbox = { 0 };

	names_stored_user(&names, bytes_of(user), &stored);
	names_inbox(&names, arena_adopt(m->arena, &stored), &inbox);
	return arena_adopt(m->arena, &inbox);
}

static bool make_inbox(struct murder *m, const char *user, size_t server, const char *front, struct fault *why)
{
	struct buffer encoded = { 0 };
	struct cluster_record found;
	const char *command;

	names_encode_user(bytes_of(user), &encoded);
	command = arena_printf(m->arena, "CREATE \"user/%s\" backend%c", arena_adopt_str(m->arena, &encoded),
	                       (int)('a' + server));
	return cluster_look_up(m->client, inbox_of(m, user), &found, why) &&
	       (found.is_active || imap_do(m, front, command, why));
}

bool murder_make_inboxes(struct murder *m, struct fault *why)
{
	const char *front = "";
	size_t n = 0;
	bool ok = true;

	for (size_t i = m->count; i > 0; i--) {
		if (m->daemons[i - 1].kind == DAEMON_FRONTEND)
			front = daemon_address(&m->daemons[i - 1], "imap_listen");
	}
	for (size_t i = 0; ok && i < m->user_count; i++) {
		if (strcmp(m->users[i].name, "admin") != 0)
			ok = make_inbox(m, m->users[i].name, n++ % m->pairs, front, why);
	}
	return ok;
}
