/* address_acceptance.c - decides whether this host accepts mail from its users, for its priority in keepalived.
 *
 * Some signs cost nothing and are certain: a spool that is full or read-only, and a closed port. Any other cause needs
 * a trial by the frontend (path_trial.c), which writes to the logs. One is therefore requested only while clients
 * connect or wait, or after a failure.
 *
 * A move disconnects all clients, so the rules favour the holder. It asks the other hosts to check themselves as soon
 * as it has a doubt. Their doubts count immediately, its own only when they are confirmed, and only the holder's
 * recovery counts immediately. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "address_watch.h"
#include "admin.h"
#include "clock.h"
#include "file.h"
#include "queue_service.h"

#define POSTFIX_SETTINGS_PATH "/etc/postfix/main.cf"
#define MASTER_PID_FILE "/pid/master.pid"
#define MIN_SPOOL_INODES 10
#define SPOOL_MARGIN_DIVISOR 10 /* a full spool must regain this part more than Postfix needs */
#define TRIAL_INTERVAL_MS 5000
#define BACKLOG_ROUNDS 2 /* in which a connection waits, before that is a reason for a trial */
#define SETTLING_MS 15000
#define SHARED_FAULT_MS 120000
#define MAX_DISTRUST_MS 300000
#define DISTRUST_MEMORY_MS 1800000

static void read_spool_settings(struct address_acceptance *a)
{
	const uint64_t version = file_version(POSTFIX_SETTINGS_PATH);
	struct postfix_queue queue;

	if (version == a->settings_version)
		return;
	if (postfix_queue_find(&queue, &(struct fault){ 0 })) {
		(void)snprintf(a->spool, sizeof(a->spool), "%s", queue.directory);
		a->needed_space = queue.needed_space;
		a->settings_version = version;
	}
	free(queue.directory);
}

/* Nothing is written. After an error, newer kernels report a file system as writable, but refuse to open a file so. */
static bool is_spool_read_only(const char *spool)
{
	char path[PATH_MAX + sizeof(MASTER_PID_FILE)];
	int fd;

	(void)snprintf(path, sizeof(path), "%s" MASTER_PID_FILE, spool);
	fd = open(path, O_WRONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
	if (fd < 0)
		return errno == EROFS || errno == EIO;
	file_close(&fd);
	return false;
}

/* NULL: Postfix can store a message. */
static const char *find_spool_fault(struct address_acceptance *a, bool holds)
{
	struct file_space space;
	uint64_t margin = 0;

	read_spool_settings(a);
	if (a->spool[0] == '\0')
		return NULL;
	if (is_spool_read_only(a->spool))
		return "spool (read-only)";
	if (a->is_spool_full && !holds)
		margin = a->needed_space / SPOOL_MARGIN_DIVISOR;
	space = file_space(a->spool);
	a->is_spool_full = space.available < a->needed_space + margin || space.inodes < MIN_SPOOL_INODES;
	return a->is_spool_full ? "spool (full)" : NULL;
}

static void plan_trial(struct address_acceptance *a, const struct address_health *h, bool holds)
{
	const uint64_t now = clock_mono_ms();

	a->backlog_rounds = h->has_backlog ? a->backlog_rounds + 1 : 0;
	a->trial_query = NULL;
	if (h->refusal == ADDRESS_CANNOT_ACCEPT || now < a->next_trial_ms)
		return;
	if (holds && (a->backlog_rounds >= BACKLOG_ROUNDS || h->refusal == ADDRESS_IS_DOUBTFUL))
		a->trial_query = "?" ADMIN_THOROUGH_TRIAL;
	else if (h->has_failed_trial || (holds && h->clients != a->clients))
		a->trial_query = "?" ADMIN_TRIAL;
	a->clients = h->clients;
	if (a->trial_query != NULL)
		a->next_trial_ms = now + TRIAL_INTERVAL_MS;
}

/* A load that fails the probes follows the address, and would drive it from host to host. Each such loss therefore
 * doubles the time in which this host does not take it back. */
static void distrust_after_loss(struct address_acceptance *a, uint64_t now)
{
	if (now > a->distrusted_until_ms + DISTRUST_MEMORY_MS)
		a->distrust_ms = 0;
	a->distrust_ms = MIN(MAX_DISTRUST_MS, 2 * MAX(a->distrust_ms, SETTLING_MS));
	a->distrusted_until_ms = now + a->distrust_ms;
}

/* Only the holder's doubt starts a trial on another host, so one that fails there shows a shared cause. Some of those,
 * such as slow DNS, let a trial pass now and then. */
static void notice_shared_fault(struct address_acceptance *a, const struct address_health *h, bool holds, uint64_t now)
{
	if (!h->has_failed_trial)
		a->shares_fault = false;
	else if (!a->has_failed_trial && !holds)
		a->shares_fault = true;
	a->has_failed_trial = h->has_failed_trial;
	if (a->shares_fault)
		a->distrusted_until_ms = MAX(a->distrusted_until_ms, now + SHARED_FAULT_MS);
}

/* After a fault that all hosts have shared, the first one to recover must not take the address. */
static enum address_refusal refusal_of_other_host(struct address_acceptance *a, enum address_refusal seen, uint64_t now)
{
	if (seen == ADDRESS_CANNOT_ACCEPT)
		a->unable_until_ms = now + SETTLING_MS;
	if (seen != ADDRESS_ACCEPTS)
		a->distrusted_until_ms = MAX(a->distrusted_until_ms, now + SETTLING_MS);
	if (now < a->unable_until_ms)
		return ADDRESS_CANNOT_ACCEPT;
	return now < a->distrusted_until_ms ? ADDRESS_FAILS_PROBES : ADDRESS_ACCEPTS;
}

void address_judge_acceptance(struct address_acceptance *a, struct address_health *h, bool holds)
{
	const char *spool_fault = find_spool_fault(a, holds);
	const uint64_t now = clock_mono_ms();
	enum address_refusal seen;

	if (spool_fault != NULL)
		address_add_fault(h, spool_fault, ADDRESS_CANNOT_ACCEPT);
	plan_trial(a, h, holds);
	seen = h->refusal;
	if (a->has_held && !holds && a->last_seen == ADDRESS_FAILS_PROBES)
		distrust_after_loss(a, now);
	notice_shared_fault(a, h, holds, now);
	a->asks_peers = holds && seen > a->last_seen;
	a->has_held = holds;
	a->last_seen = seen;
	if (holds) {
		h->refusal = seen == ADDRESS_IS_DOUBTFUL ? ADDRESS_ACCEPTS : seen;
		return;
	}
	h->refusal = refusal_of_other_host(a, seen, now);
	if (h->refusal != ADDRESS_ACCEPTS && seen <= ADDRESS_IS_DOUBTFUL)
		address_add_fault(h, "postfix (recently)", h->refusal);
}
