/* confirmation.c - asks the directory for the state of each daemon, and judges those that have not confirmed.
 *
 * A backend causes only a warning, because it holds a frontend's request until it has the frontend's changes. A daemon
 * without a connection to the directory is probed: one that is stopped reads the changes before it serves again, unless
 * the directory is then down, but one that is cut off serves from its old copy. If the probe gets no answer, either may
 * be true. */
#include "confirmation.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "clock.h"
#include "confirmation_line.h"
#include "directory_link.h"
#include "frontend_host.h"
#include "net_probe.h"
#include "test_points.h"
#include "thread.h"

#define BRIEF_WAIT_MS 1000
/* By then the directory has disconnected a frozen frontend, and that frontend knows, should it continue, that its copy
 * is old. */
#define FRONTEND_WAIT_MS 8000
#define DAEMON_PROBE_MS 1000
#define ROUND_PAUSE_US 50000

/* The judgement of one round of questions. Both texts are lists of clauses, such as "frontend1 does not answer". */
struct confirmation_verdict {
	struct registry_remote *registry; /* borrowed during the round */
	struct buffer failures, warnings;
	uint64_t position;    /* the directory's; 0 if it is not known */
	uint64_t patience_ms; /* another round is useful until this long after the first */
};

static struct {
	pthread_mutex_t lock; /* guards the rest */
	enum confirmation_need need;
	struct confirmation_verdict verdict;
	uint64_t position;    /* the highest of all verdicts */
	struct fault warning; /* FAULT_NONE if no command has printed one */
} confirmation = { .lock = PTHREAD_MUTEX_INITIALIZER };

static void add_clause(struct confirmation_verdict *v, bool is_failure, const struct confirmation_line *daemon,
                       const char *text)
{
	struct buffer *to = is_failure ? &v->failures : &v->warnings;

	buffer_addf(to, "%s%s %.*s %s", to->n > 0 ? "; " : "", daemon->server.n > 0 ? "backend" : "frontend",
	            BYTES_FMT(daemon->name), text);
}

static void allow_rounds(struct confirmation_verdict *v, uint64_t patience_ms)
{
	v->patience_ms = patience_ms > v->patience_ms ? patience_ms : v->patience_ms;
}

static void judge_silent(struct confirmation_verdict *v, enum confirmation_need need,
                         const struct confirmation_line *daemon)
{
	const bool is_critical = need != CONFIRM_BRIEFLY && daemon->server.n == 0;

	add_clause(v, is_critical, daemon, "has not confirmed it in time");
	if (is_critical)
		allow_rounds(v, FRONTEND_WAIT_MS);
}

static bool may_accept_revoked_login(enum confirmation_need need, const struct confirmation_line *daemon)
{
	return need == CONFIRM_REVOCATION && daemon->server.n == 0;
}

static bool is_out_of_service(const struct frontend_host *host)
{
	return host->state == FRONTEND_HOST_IN_MAINTENANCE || host->state == FRONTEND_HOST_REPLACED;
}

static void add_unreachable_advice(struct buffer *to, const struct frontend_host *host)
{
	if (host->state == FRONTEND_HOST_UNKNOWN)
		buffer_add_str(to, "; if it is off, run `roost frontend forget`");
	else
		buffer_addf(to,
		            "; start its host %s, or if that stays off, run `roost host maintenance %s` or replace it "
		            "(lost-host.md)",
		            host->name, host->name);
}

/* Nothing shows whether the daemon runs, unless the operator has taken its host out of service. Earlier releases
 * succeed in this case, so a failure needs a key. */
static void judge_unreachable(struct confirmation_verdict *v, const struct config *config, enum confirmation_need need,
                              const struct confirmation_line *daemon, const char *text)
{
	struct frontend_host host;

	if (!may_accept_revoked_login(need, daemon)) {
		add_clause(v, false, daemon, text);
		return;
	}
	host = frontend_host_find(v->registry, daemon->name);
	if (config_switch(config, "strict_revocations") && !is_out_of_service(&host)) {
		add_clause(v, true, daemon, text);
		add_unreachable_advice(&v->failures, &host);
		return;
	}
	add_clause(v, false, daemon, text);
	if (host.state == FRONTEND_HOST_UNKNOWN)
		buffer_add_str(&v->warnings, ", and may still accept the old login");
	else
		buffer_addf(&v->warnings, ", and may still accept the old login unless its host %s is off", host.name);
}

/* IF_RUNNING describes the daemon if it responds. */
static void judge_by_probe(struct confirmation_verdict *v, const struct config *config, enum confirmation_need need,
                           const struct confirmation_line *daemon, const char *if_running)
{
	const bool is_critical = may_accept_revoked_login(need, daemon);
	char *address = bytes_to_str(daemon->address);
	const enum net_probe_result result = net_probe(address, DAEMON_PROBE_MS);

	free(address);
	if (result == NET_PROBE_REFUSED && is_critical)
		add_clause(v, false, daemon,
		           "is stopped, and accepts the old login if it starts without the mupdate server");
	if (result == NET_PROBE_REFUSED)
		return;
	test_reached("confirmation.absent");
	if (result == NET_PROBE_RESPONDS)
		add_clause(v, is_critical, daemon, if_running);
	else
		judge_unreachable(v, config, need, daemon, "is down or cannot be reached");
	/* It may be about to connect, as after a restart of the directory. */
	if (result != NET_PROBE_UNREACHABLE)
		allow_rounds(v, is_critical ? FRONTEND_WAIT_MS : BRIEF_WAIT_MS);
}

/* A probe would then reach the other daemon, as after a frontend was renamed or replaced. */
static bool is_address_reused(struct bytes lines, const struct confirmation_line *daemon)
{
	struct confirmation_line other;

	while (daemon->address.n > 0 && confirmation_line_next(&lines, &other)) {
		if (other.state != CONFIRMATION_ABSENT && bytes_equal(other.address, daemon->address))
			return true;
	}
	return false;
}

/* HAS_ALL_ANSWERS: no server of mupdate_server has failed to answer, so asking again reveals no more. */
static void judge_daemons(struct confirmation_verdict *v, const struct config *config, enum confirmation_need need,
                          struct bytes lines, bool has_all_answers)
{
	struct confirmation_line daemon;

	for (struct bytes rest = lines; confirmation_line_next(&rest, &daemon);) {
		if (daemon.state == CONFIRMATION_SILENT)
			judge_silent(v, need, &daemon);
		else if (daemon.state == CONFIRMATION_STORED || need == CONFIRM_BRIEFLY)
			continue;
		else if (daemon.state == CONFIRMATION_ELSEWHERE && has_all_answers)
			judge_unreachable(v, config, need, &daemon,
			                  "uses a mupdate server that this command cannot reach");
		else if (daemon.state == CONFIRMATION_ELSEWHERE)
			judge_by_probe(v, config, need, &daemon,
			               "uses another mupdate server, which has not confirmed it");
		else if (is_address_reused(lines, &daemon))
			add_clause(v, false, &daemon, "is not connected, and another daemon has its address");
		else
			judge_by_probe(v, config, need, &daemon, "runs without a connection to the mupdate server");
	}
}

/* With etcd. */

static bool find_daemon(struct bytes lines, const struct confirmation_line *wanted, struct confirmation_line *line_r)
{
	while (confirmation_line_next(&lines, line_r)) {
		if (bytes_equal(line_r->server, wanted->server) && bytes_equal(line_r->name, wanted->name))
			return true;
	}
	return false;
}

static bool has_daemon_elsewhere(struct bytes lines)
{
	struct confirmation_line daemon;

	while (confirmation_line_next(&lines, &daemon)) {
		if (daemon.state == CONFIRMATION_ELSEWHERE)
			return true;
	}
	return false;
}

/* Complete LINES with the answer of another mupdate server. */
static void merge_answer(struct buffer *lines, struct bytes other)
{
	struct confirmation_line daemon, there;
	struct buffer merged = { 0 };

	for (struct bytes rest = buffer_bytes(lines); confirmation_line_next(&rest, &daemon);) {
		const bool is_there = daemon.state == CONFIRMATION_ELSEWHERE && find_daemon(other, &daemon, &there);

		confirmation_line_write(&merged, is_there ? &there : &daemon);
	}
	while (confirmation_line_next(&other, &there)) {
		if (there.state == CONFIRMATION_SILENT && !find_daemon(buffer_bytes(lines), &there, &daemon))
			confirmation_line_write(&merged, &there);
	}
	buffer_fini(lines);
	*lines = merged;
}

/* False: it has not answered, or a daemon that it does not name has not. */
static bool ask_server(const struct config *config, struct bytes server, uint64_t wait_ms, struct buffer *lines)
{
	struct config *only = directory_config_of_one(config, server);
	struct buffer other = { 0 };
	struct registry_remote *r;
	enum daemons_answer answer;
	uint64_t position;

	r = registry_remote_open_current(only);
	answer = r != NULL ? registry_remote_ask_daemons(r, wait_ms, &position, &other, NULL) : DAEMONS_NOT_ASKED;
	if (answer == DAEMONS_LISTED)
		merge_answer(lines, buffer_bytes(&other));
	registry_remote_close(&r);
	config_free(&only);
	buffer_fini(&other);
	return answer == DAEMONS_LISTED || answer == DAEMONS_CONFIRMED;
}

/* The server that has answered is usually the first, so the search begins with the last. Returns whether all that
 * were asked have answered. */
static bool ask_other_servers(const struct config *config, uint64_t wait_ms, struct buffer *lines)
{
	struct bytes server;
	size_t count = 0;
	bool ok = true;

	while (config_word(config, "mupdate_server", count, &server))
		count++;
	while (count > 0 && has_daemon_elsewhere(buffer_bytes(lines)) &&
	       config_word(config, "mupdate_server", --count, &server))
		ok = ask_server(config, server, wait_ms, lines) && ok;
	return ok;
}

/* Rounds. */

static void judge_unknown(struct confirmation_verdict *v, enum confirmation_need need, const struct fault *why)
{
	buffer_addf(need == CONFIRM_BRIEFLY ? &v->warnings : &v->failures, "the daemons could not be asked (%s)",
	            why->what);
}

static struct confirmation_verdict run_round(struct registry_remote *r, const struct config *config,
                                             enum confirmation_need need, uint64_t wait_ms)
{
	struct confirmation_verdict v = { .registry = r };
	struct buffer lines = { 0 };
	struct fault why;
	bool has_all_answers;

	switch (registry_remote_ask_daemons(r, wait_ms, &v.position, &lines, &why)) {
	case DAEMONS_LISTED:
		has_all_answers = ask_other_servers(config, wait_ms, &lines);
		judge_daemons(&v, config, need, buffer_bytes(&lines), has_all_answers);
		break;
	case DAEMONS_CONFIRMED:
		break;
	case DAEMONS_LATE:
		buffer_add_str(
			need == CONFIRM_REVOCATION ? &v.failures : &v.warnings,
			"a daemon has not confirmed it in time, and this release of the mupdate server does not name it");
		allow_rounds(&v, need == CONFIRM_REVOCATION ? FRONTEND_WAIT_MS : CONFIRMATION_MAX_WAIT_MS);
		break;
	case DAEMONS_NOT_ASKED:
		judge_unknown(&v, need, &why);
		break;
	}
	buffer_fini(&lines);
	return v;
}

static void free_verdict(struct confirmation_verdict *v)
{
	buffer_fini(&v->failures);
	buffer_fini(&v->warnings);
}

/* Takes over V. */
static void store_verdict(struct confirmation_verdict v)
{
	(void)pthread_mutex_lock(&confirmation.lock);
	free_verdict(&confirmation.verdict);
	confirmation.verdict = v;
	confirmation.position = v.position > confirmation.position ? v.position : confirmation.position;
	(void)pthread_mutex_unlock(&confirmation.lock);
}

static enum confirmation_need current_need(void)
{
	enum confirmation_need need;

	(void)pthread_mutex_lock(&confirmation.lock);
	need = confirmation.need;
	(void)pthread_mutex_unlock(&confirmation.lock);
	return need;
}

void confirmation_await(struct registry_remote *r, const struct config *config)
{
	const enum confirmation_need need = current_need();
	/* A command with many steps does not wait long for the same frontend again and again. */
	const bool is_brief = need == CONFIRM_BRIEFLY || confirmation_has_failed();
	const uint64_t wait_ms = is_brief ? BRIEF_WAIT_MS : CONFIRMATION_MAX_WAIT_MS;
	const uint64_t began_ms = clock_mono_ms();
	struct confirmation_verdict v = run_round(r, config, need, wait_ms);

	while (!is_brief && clock_mono_ms() - began_ms < v.patience_ms) {
		free_verdict(&v);
		thread_sleep_us(ROUND_PAUSE_US);
		v = run_round(r, config, need, wait_ms);
	}
	store_verdict(v);
}

void confirmation_is_unknown(const struct fault *why)
{
	struct confirmation_verdict v = { 0 };

	judge_unknown(&v, current_need(), why);
	store_verdict(v);
}

bool confirmation_has_failed(void)
{
	bool has_failed;

	(void)pthread_mutex_lock(&confirmation.lock);
	has_failed = confirmation.verdict.failures.n > 0;
	(void)pthread_mutex_unlock(&confirmation.lock);
	return has_failed;
}

uint64_t confirmation_position(void)
{
	uint64_t position;

	(void)pthread_mutex_lock(&confirmation.lock);
	position = confirmation.position;
	(void)pthread_mutex_unlock(&confirmation.lock);
	return position;
}

void confirmation_begin(enum confirmation_need need)
{
	store_verdict((struct confirmation_verdict){ 0 });
	(void)pthread_mutex_lock(&confirmation.lock);
	confirmation.need = need;
	(void)pthread_mutex_unlock(&confirmation.lock);
}

void confirmation_abort(void)
{
	const struct buffer *failures = &confirmation.verdict.failures;

	if (failures->n > 0)
		(void)fprintf(stderr, "warning: if a change was stored, it may not be in force yet: %.*s\n",
		              BYTES_FMT(buffer_bytes(failures)));
	confirmation_begin(CONFIRM_BRIEFLY);
}

/* A request of the API may run several commands, of which a revocation matters most. */
static void report_warnings(struct bytes warnings)
{
	static const char opening[] = "the change is stored, but is not confirmed everywhere";

	(void)fprintf(stderr, "warning: %s: %.*s\n", opening, BYTES_FMT(warnings));
	if (confirmation.warning.kind == FAULT_NONE || confirmation.need == CONFIRM_REVOCATION)
		(void)fault_set(&confirmation.warning, FAULT_TRANSIENT, "%s: %.*s", opening, BYTES_FMT(warnings));
}

const char *confirmation_warning(void)
{
	return confirmation.warning.what;
}

bool confirmation_end(struct fault *why)
{
	const struct confirmation_verdict *v = &confirmation.verdict;
	const bool ok = v->failures.n == 0;

	(void)fflush(stdout);
	if (v->warnings.n > 0)
		report_warnings(buffer_bytes(&v->warnings));
	if (!ok)
		(void)fault_set(why, FAULT_TRANSIENT, "the change is stored, but %s: %.*s; see `roost status`",
		                confirmation.need == CONFIRM_REVOCATION ? "the old login may still be accepted"
		                                                        : "may not be in force yet",
		                BYTES_FMT(buffer_bytes(&v->failures)));
	confirmation_begin(CONFIRM_BRIEFLY);
	return ok;
}
