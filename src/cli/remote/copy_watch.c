/* copy_watch.c - only a report on a comparison that began after the request counts. */
#include "copy_watch.h"

#include "backup_copies.h"
#include "clock.h"
#include "cluster.h"
#include "registry_remote.h"
#include "thread.h"

#define COPY_POLL_US 200000

struct copy_watch {
	uint64_t request;
	json_t *state;
};

static bool request_comparison(void *request, struct registry_txn *t, struct fault *why)
{
	*(uint64_t *)request = backup_copies_request(t);
	return true;
}

static bool read_copy_reports(void *arg, struct registry_txn *t, struct fault *why)
{
	struct copy_watch *w = arg;

	json_decref(w->state);
	w->state = backup_copies_read(t);
	return true;
}

static bool is_holder_up(const struct cluster *c, struct bytes name)
{
	for (size_t i = 0; i < c->member_count; i++) {
		if (c->members[i].is_up && bytes_equal_str(name, c->members[i].name))
			return true;
	}
	return false;
}

/* Returns whether a report is still expected. */
static bool judge_copy_reports(const struct copy_watch *w, const struct cluster *c, struct bytes holders,
                               json_t *verdicts)
{
	struct backup_holder h;
	bool is_waiting = false;

	for (struct bytes rest = holders; backup_holders_next(&rest, &h);) {
		const bool has_reported = json_get_number(backup_copy_report(w->state, h.name), "request") >=
		                          w->request;
		const char *verdict = "";
		struct fault why;

		if (!is_holder_up(c, h.name))
			verdict = "its member is down";
		else if (!backup_copy_is_complete(w->state, holders, h.name, false, &why))
			verdict = why.what;
		else if (!has_reported)
			verdict = "it is still being compared";
		is_waiting = is_waiting || (!has_reported && is_holder_up(c, h.name));
		(void)json_object_setn_new(verdicts, (const char *)h.name.p, h.name.n, backup_record_text(verdict));
	}
	return is_waiting;
}

json_t *copy_watch_compare(const struct config *config, struct bytes holders, uint64_t wait_ms, struct fault *why)
{
	const uint64_t end_ms = clock_mono_ms() + wait_ms;
	struct registry_remote *registry = registry_remote_open(config, NULL, why);
	struct copy_watch w = { 0 };
	json_t *verdicts = json_object();
	bool ok = registry != NULL && registry_remote_run(registry, request_comparison, &w.request, why);
	struct cluster c;

	while (ok &&
	       (ok = registry_remote_run(registry, read_copy_reports, &w, why) && cluster_read(config, &c, why))) {
		const bool is_waiting = judge_copy_reports(&w, &c, holders, verdicts);

		cluster_fini(&c);
		if (!is_waiting || clock_mono_ms() >= end_ms)
			break;
		thread_sleep_us(COPY_POLL_US);
	}
	registry_remote_abandon(&registry);
	json_decref(w.state);
	if (!ok)
		json_decref(verdicts);
	return ok ? verdicts : NULL;
}

void copy_watch_notify(const struct config *config)
{
	uint64_t request;

	if (config_words(config, "backup_holders").n > 0)
		(void)registry_remote_note(config, request_comparison, &request, &(struct fault){ 0 });
}
