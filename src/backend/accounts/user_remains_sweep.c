/* user_remains_sweep.c - the partitions are searched only on request. The periodic pass compares the list that was
 * found with the registry and the clock, and ends when the list is empty. */
#include "user_remains_sweep.h"

#include <stdlib.h>

#include "catch_up.h"
#include "change.h"
#include "option_words.h"
#include "registry.h"
#include "user_part.h"

#define SWEEP_INTERVAL_S 60
#define SWEEP_RETRY_MS 1000

static void continue_sweep(void *arg);

static void schedule_sweep(struct remains_sweep *s, uint64_t delay_ms)
{
	if (s->is_stopping)
		return;
	if (s->timer == NULL)
		s->timer = timer_new(loop_current(), continue_sweep, s);
	timer_start(s->timer, delay_ms, 0);
}

static bool find_plain_deletion(void *arg, const struct change *c)
{
	bool *is_found = arg;

	*is_found = c->kind == CHANGE_DELETE && !bytes_equal_str(option_words_find(bytes_of(c->options), "purge"), "1");
	return !*is_found;
}

/* On a pool thread. A partition that cannot be read is reported by its member. */
static void search_for_remains(void *arg)
{
	struct remains_sweep *s = arg;
	const struct store_set *stores = s->backend->stores;
	struct registry_txn *t = registry_read();
	bool has_deletions = false;

	change_each(t, 0, find_plain_deletion, &has_deletions);
	registry_end(&t);
	s->list.count = 0;
	for (size_t i = 0; has_deletions && i < stores->count; i++) {
		struct fault why;
		struct store_view *v = store_view_open(stores->stores[i], &why);

		if (v != NULL)
			remains_list_add(&s->list, v, BYTES_NONE);
		store_view_close(&v);
	}
	t = registry_read();
	remains_list_mark_purged(&s->list, t);
	registry_end(&t);
}

static void end_remains_search(void *arg)
{
	struct remains_sweep *s = arg;

	s->is_busy = false;
	s->next = 0;
	continue_sweep(s);
}

/* After a failure the next pass tries again. */
static void end_remains_part(void *arg, enum user_part_result result)
{
	struct remains_sweep *s = arg;
	struct remains *r = &s->list.at[s->next];
	const bool was_returning = s->is_returning;
	const bool has_expired = r->deletion < remains_kept_since(s->backend->cfg);

	if (was_returning) {
		/* Once they have expired, whatever could not be given back is discarded. */
		r->is_returned = result == USER_PART_DONE || (result == USER_PART_LEFT && has_expired);
		s->next++;
	} else if (result == USER_PART_DONE) {
		*r = s->list.at[--s->list.count];
	} else {
		s->next++;
	}
	s->is_busy = s->is_returning = false;
	if (was_returning && !s->is_stopping)
		catch_up_note_jobs(s->backend->catch_up);
	schedule_sweep(s, 0);
}

/* Start to give R back or to discard it, if one of these is due. */
static bool start_remains_part(struct remains_sweep *s, struct registry_txn *t, const struct remains *r)
{
	struct user_order order = { .account = r->account, .deletion = r->deletion, .ends_remains = true };
	struct account a;

	if (!r->is_purged && !r->is_returned && account_by_id(t, bytes_of(r->account), &a) && a.state == ACCOUNT_ACTIVE)
		order.heir = bytes_of(a.name);
	else if (!r->is_purged && (r->deletion >= remains_kept_since(s->backend->cfg) || registry_has_failed(t, NULL)))
		return false;
	s->is_busy = true;
	s->is_returning = order.heir.n > 0;
	user_part_start(s->backend, &order, &s->omissions, end_remains_part, s);
	return true;
}

static void continue_pass(struct remains_sweep *s, struct registry_txn *t)
{
	const uint64_t delay_s = config_number(s->backend->cfg, "expunge_delay");

	for (; s->next < s->list.count; s->next++) {
		if (start_remains_part(s, t, &s->list.at[s->next]))
			return;
	}
	s->next = 0;
	if (s->list.count > 0)
		schedule_sweep(s, 1000 * (delay_s < SWEEP_INTERVAL_S ? delay_s + 1 : SWEEP_INTERVAL_S));
}

/* An account is judged only by a registry that has exactly the renames and deletions that the partitions have. */
static void continue_sweep(void *arg)
{
	struct remains_sweep *s = arg;
	const struct catch_up *changes = s->backend->catch_up;
	struct registry_txn *t;

	if (s->is_busy || s->is_stopping)
		return;
	if (!backend_may_serve(s->backend)) {
		s->is_stale = true;
		schedule_sweep(s, 1000 * SWEEP_INTERVAL_S);
		return;
	}
	t = registry_read();
	if (!catch_up_is_idle(changes) || !catch_up_has_applied_all(changes, t) ||
	    change_last(t) < catch_up_cursor(changes)) {
		schedule_sweep(s, SWEEP_RETRY_MS);
	} else if (s->is_stale) {
		s->is_stale = false;
		s->is_busy = true;
		loop_work(loop_current(), search_for_remains, end_remains_search, s);
	} else {
		continue_pass(s, t);
	}
	registry_end(&t);
}

void remains_sweep_request(struct remains_sweep *s, uint64_t delay_ms)
{
	s->is_stale = true;
	schedule_sweep(s, delay_ms);
}

void remains_sweep_stop(struct remains_sweep *s)
{
	s->is_stopping = true;
	timer_free(&s->timer);
}

void remains_sweep_fini(struct remains_sweep *s)
{
	free(s->list.at);
}
