/* registry_view.c - the sources of transactions: the copy alone, and the copy together with its stand-in. */
#include <stdlib.h>

#include "on_demand.h"
#include "registry_disk.h"
#include "registry_shortcuts.h"
#include "registry_tables.h"

static bool begin_view(struct registry_view *v, struct fault *why)
{
	return v->txn != NULL || (v->txn = kv_read(v->kv, why)) != NULL;
}

static bool check_view(const struct registry_view *v, struct fault *why)
{
	return !kv_has_failed(v->txn) || fault_set(why, FAULT_TRANSIENT, "this daemon's registry cannot be read");
}

static bool view_get(void *arg, struct bytes key, struct registry_line *line_r, struct fault *why)
{
	struct registry_view *v = arg;

	*line_r = (struct registry_line){ .key = key };
	if (v->kv == NULL)
		return true;
	if (!begin_view(v, why))
		return false;
	*line_r = registry_table_line(v->txn, key);
	return check_view(v, why);
}

static bool view_scan(void *arg, struct bytes prefix, struct bytes after, registry_line_fn *fn, void *fn_arg,
                      struct fault *why)
{
	struct registry_view *v = arg;
	struct bytes key, stored;
	struct kv_cursor *c;

	if (v->kv == NULL)
		return true;
	if (!begin_view(v, why) || !check_view(v, why))
		return false;
	c = kv_seek(v->txn, T_RECORDS, bytes_compare(after, prefix) > 0 ? after : prefix, &key, &stored);
	for (bool has = c != NULL; has && bytes_starts(key, prefix); has = kv_next(c, &key, &stored)) {
		const struct registry_line line = registry_table_decode(key, stored);

		if (!bytes_equal(key, after) && !fn(fn_arg, &line))
			break;
	}
	kv_cursor_end(&c);
	return check_view(v, why);
}

static bool view_select(void *arg, const struct registry_selection *q, registry_line_fn *fn, void *fn_arg,
                        struct fault *why)
{
	struct registry_view *v = arg;

	if (v->kv == NULL || !begin_view(v, why) || !registry_shortcuts_are_valid(v->txn))
		return view_scan(v, q->prefix, q->after, fn, fn_arg, why);
	registry_shortcuts_select(v->txn, q, fn, fn_arg);
	return check_view(v, why);
}

/* Whether the copy knows that a line from an old directory has been removed. */
static bool is_refuted_by_copy(const struct registry_view *v, const struct registry_line *fetched)
{
	return v->txn != NULL && registry_horizon_covers(registry_store_horizon(v->txn).version, fetched) &&
	       registry_table_line(v->txn, fetched->key).version == 0;
}

/* OWN is a line that the stand-in lacks. */
static bool is_refuted_by_stand_in(const struct registry_line *own)
{
	return registry_horizon_covers(registry_stand_in_horizon(), own);
}

/* The index knows nothing of a stand-in's records. */
static bool view_look_up(void *arg, struct index_lookup *l, struct fault *why)
{
	struct registry_view *v = arg;

	if (v->kv == NULL || v->awaits_stand_in || (v->stand_in != NULL && (!v->is_complete || v->is_behind)))
		return true;
	if (!begin_view(v, why))
		return false;
	l->is_answered = registry_index_look_up(v->txn, l);
	return check_view(v, why);
}

static bool fail_unfetched(struct fault *why)
{
	return fault_set(why, FAULT_TRANSIENT, "this daemon has not yet received the accounts from the mupdate server");
}

/* The highest version wins, since a directory that was lost has older records than the copy. */
static bool snapshot_get(void *arg, struct bytes key, struct registry_line *line_r, struct fault *why)
{
	struct registry_view *v = arg;
	struct registry_line fetched;
	struct bytes text;

	if (!view_get(v, key, line_r, why))
		return false;
	if (v->awaits_stand_in)
		on_demand_count_miss();
	if (v->stand_in == NULL)
		return true;
	buffer_clear(&v->line);
	if (!v->stand_in->get(v->stand_in->arg, key, &v->line)) {
		v->has_missed = true;
		return v->is_complete || fail_unfetched(why);
	}
	text = buffer_bytes(&v->line);
	if (!registry_batch_next(&text, &fetched) || fetched.version == 0) {
		if (is_refuted_by_stand_in(line_r))
			*line_r = (struct registry_line){ .key = key };
	} else if (fetched.version > line_r->version && !is_refuted_by_copy(v, &fetched)) {
		*line_r = fetched;
	}
	return true;
}

/* A scan of the stand-in, into which the copy's own records are merged. */
struct merged_scan {
	struct registry_view *view;
	struct bytes prefix;
	struct buffer after;                 /* the last key that FN has received */
	const struct registry_line *fetched; /* the stand-in's next record; NULL once FN has received that key */
	registry_line_fn *fn;
	void *fn_arg;
	struct fault *why;
	bool wants_more, ok;
};

static bool pass_merged_line(struct merged_scan *m, const struct registry_line *line)
{
	buffer_clear(&m->after);
	buffer_add(&m->after, line->key);
	m->wants_more = m->fn(m->fn_arg, line);
	return m->wants_more;
}

static bool pass_unfetched_line(void *scan, const struct registry_line *own)
{
	return is_refuted_by_stand_in(own) || pass_merged_line(scan, own);
}

static bool merge_own_line(void *arg, const struct registry_line *own)
{
	struct merged_scan *m = arg;
	const int order = bytes_compare(own->key, m->fetched->key);

	if (order < 0)
		return pass_unfetched_line(m, own);
	if (order == 0 && own->version > m->fetched->version) {
		m->fetched = NULL;
		(void)pass_merged_line(m, own);
	}
	return false;
}

static bool merge_fetched_line(void *arg, const struct registry_line *fetched)
{
	struct merged_scan *m = arg;
	struct buffer after = { 0 };

	m->fetched = fetched;
	buffer_add(&after, buffer_bytes(&m->after));
	m->ok = view_scan(m->view, m->prefix, buffer_bytes(&after), merge_own_line, m, m->why);
	buffer_fini(&after);
	return m->ok && m->wants_more &&
	       (m->fetched == NULL || is_refuted_by_copy(m->view, fetched) || pass_merged_line(m, fetched));
}

/* After a miss, the copy supplies the rest alone. */
static bool scan_both(struct registry_view *v, struct bytes prefix, struct bytes after, registry_line_fn *fn,
                      void *fn_arg, struct fault *why)
{
	struct merged_scan m = {
		.view = v, .prefix = prefix, .fn = fn, .fn_arg = fn_arg, .why = why, .wants_more = true, .ok = true
	};
	struct buffer last = { 0 };

	buffer_add(&m.after, after);
	if (!v->stand_in->scan(v->stand_in->arg, prefix, after, merge_fetched_line, &m))
		v->has_missed = true;
	buffer_add(&last, buffer_bytes(&m.after));
	if (m.ok && m.wants_more)
		m.ok = v->has_missed ? view_scan(v, prefix, buffer_bytes(&last), fn, fn_arg, why)
		                     : view_scan(v, prefix, buffer_bytes(&last), pass_unfetched_line, &m, why);
	buffer_fini(&last);
	buffer_fini(&m.after);
	return m.ok;
}

static bool snapshot_scan(void *arg, struct bytes prefix, struct bytes after, registry_line_fn *fn, void *fn_arg,
                          struct fault *why)
{
	struct registry_view *v = arg;

	if (v->awaits_stand_in)
		on_demand_count_miss();
	if (v->stand_in == NULL || (v->is_complete && !v->is_behind))
		return view_scan(v, prefix, after, fn, fn_arg, why);
	if (v->is_complete)
		return scan_both(v, prefix, after, fn, fn_arg, why);
	return v->stand_in->scan(v->stand_in->arg, prefix, after, fn, fn_arg) || fail_unfetched(why);
}

static bool needs_stand_in(const struct registry_view *v)
{
	return v->awaits_stand_in || (v->stand_in != NULL && (!v->is_complete || v->is_behind));
}

static bool snapshot_has_tags(void *arg)
{
	struct registry_view *v = arg;

	return v->kv != NULL && !needs_stand_in(v) && begin_view(v, NULL) && registry_shortcuts_are_valid(v->txn);
}

static bool snapshot_select(void *arg, const struct registry_selection *q, registry_line_fn *fn, void *fn_arg,
                            struct fault *why)
{
	struct registry_view *v = arg;

	if (needs_stand_in(v))
		return snapshot_scan(v, q->prefix, q->after, fn, fn_arg, why);
	return view_select(v, q, fn, fn_arg, why);
}

static bool snapshot_suits(void *arg, enum registry_use use)
{
	const struct registry_view *v = arg;
	const bool is_complete = v->is_complete || v->stand_in != NULL;
	const bool is_recent = !v->is_behind || (v->stand_in != NULL && !v->has_missed);

	switch (use) {
	case REGISTRY_TO_READ:
		return is_complete;
	case REGISTRY_TO_ADMIT:
		return is_recent;
	case REGISTRY_TO_REFUSE:
		return is_complete && is_recent;
	case REGISTRY_TO_DESTROY:
		break;
	}
	return is_complete && is_recent && (v->is_current || v->stand_in != NULL);
}

static void free_view(void *arg)
{
	struct registry_view *v = arg;

	buffer_fini(&v->line);
	kv_end(&v->txn);
	registry_disk_release(v->kv);
	free(v);
}

const struct registry_source registry_store_source = {
	.get = view_get, .scan = view_scan, .select = view_select, .look_up = view_look_up
};
const struct registry_source registry_snapshot_source = { .get = snapshot_get,
	                                                  .scan = snapshot_scan,
	                                                  .select = snapshot_select,
	                                                  .look_up = view_look_up,
	                                                  .has_tags = snapshot_has_tags,
	                                                  .end = free_view,
	                                                  .suits = snapshot_suits };

struct kv_txn *registry_view_tables(struct registry_txn *snapshot)
{
	struct registry_view *v = registry_txn_source(snapshot);

	return v->kv != NULL && begin_view(v, NULL) ? v->txn : NULL;
}

void registry_release(struct registry_txn *t)
{
	struct registry_view *v = registry_txn_source(t);

	kv_end(&v->txn);
}
