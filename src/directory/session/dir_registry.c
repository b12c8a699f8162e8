/* dir_registry.c - a session takes no other command while the registry works for it, so its answers stay in order.
 * The exception is a daemon's update, which must not delay its requests for terms, mailboxes and moves. */
#include "dir_registry.h"

#include <stdlib.h>
#include <string.h>

#include "account.h"
#include "alloc.h"
#include "change.h"
#include "dir_confirm.h"
#include "dir_etcd.h"
#include "dir_etcd_registry.h"
#include "dir_guard.h"
#include "frontend_records.h"
#include "registry_find.h"
#include "registry_link.h"

/* A command that the registry's thread works on. */
struct pending {
	uint64_t session;
	struct buffer tag;
	size_t count, left;
	bool is_offer, is_unordered;
	struct part {
		struct pending *of;
		struct buffer result; /* set in advance if the request is refused */
	} parts[MUPDATE_ARGS_MAX];
};

/* The registry is the process's, and so is this. */
static struct {
	struct directory *dir;
	uint64_t pushed_position;
	uint64_t pushed_horizon; /* unlike the copy's, it is never ahead of the pushed records */
	bool has_compared;       /* a daemon's copy, in this run */
} server;

/* Ends T and frees DATA. */
static void answer_read(struct dir_session *s, struct bytes tag, struct registry_txn *t, bool ok, struct buffer *data)
{
	if (ok && !registry_has_failed(t, NULL))
		dir_answer_data(s, tag, buffer_bytes(data));
	else
		dir_answer(s, tag, "NO", "the registry cannot be read now");
	registry_end(&t);
	buffer_fini(data);
}

static void resume(struct dir_session *s)
{
	s->is_awaiting_registry = false;
	dir_session_resume(s);
}

struct dir_session *dir_registry_next_follower(struct map_iter *it)
{
	struct bytes key;
	void *value;

	while (map_next(&server.dir->sessions, it, &key, &value)) {
		struct dir_session *s = value;

		if (s->follows_registry && !s->is_over)
			return s;
	}
	return NULL;
}

static void add_records_for(const struct dir_session *s, struct bytes batch, struct buffer *to)
{
	if (s->is_restricted)
		frontend_records_redact(s->dir->config, batch, to);
	else
		buffer_add(to, batch);
}

static void write_push_for(const struct dir_session *s, const char *word, struct bytes data, struct buffer *to)
{
	struct buffer records = { 0 };

	if (strcmp(word, "XREG") == 0) {
		add_records_for(s, data, &records);
		data = buffer_bytes(&records);
	}
	buffer_addf(to, "* %s", word);
	mupdate_add_string(to, data);
	buffer_add_str(to, "\r\n");
	buffer_fini(&records);
}

void dir_registry_push(const char *word, struct bytes data)
{
	struct buffer complete = { 0 }, redacted = { 0 };
	struct map_iter it = { 0 };
	struct dir_session *s;

	while ((s = dir_registry_next_follower(&it)) != NULL) {
		struct buffer *out = s->is_restricted ? &redacted : &complete;

		if (out->n == 0)
			write_push_for(s, word, data, out);
		if (conn_pending(s->conn) > config_number(s->dir->config, "mupdate_max_pending")) {
			s->follows_registry = false;
			conn_abort(s->conn);
		} else {
			conn_write(s->conn, buffer_bytes(out));
		}
	}
	buffer_fini(&complete);
	buffer_fini(&redacted);
}

uint64_t dir_registry_pushed_position(void)
{
	return server.pushed_position;
}

static void push_changes(void *arg)
{
	struct buffer *batch = arg;
	struct registry_line line;

	for (struct bytes rest = buffer_bytes(batch); registry_batch_next(&rest, &line);)
		server.pushed_position = line.version > server.pushed_position ? line.version : server.pushed_position;
	for (struct bytes rest = buffer_bytes(batch); rest.n > 0;) {
		const size_t size = REGISTRY_PAGE_BYTES + bytes_find(bytes_from(rest, REGISTRY_PAGE_BYTES), '\n') + 1;

		dir_registry_push("XREG", bytes_sub(rest, 0, size));
		rest = bytes_from(rest, size);
	}
	buffer_fini(batch);
	free(batch);
}

static void on_changed(struct bytes batch)
{
	struct buffer *copy = must_calloc(1, sizeof(*copy));

	buffer_add(copy, batch);
	loop_post(server.dir->loop, push_changes, copy);
}

static void push_horizon(void *arg)
{
	struct registry_horizon *h = arg;
	struct buffer text = { 0 };

	server.pushed_horizon = h->version;
	registry_horizon_write(&text, *h);
	dir_registry_push("XREGHORIZON", buffer_bytes(&text));
	buffer_fini(&text);
	free(h);
}

static void on_horizon_raised(void *unused, const struct fault *why)
{
	struct registry_horizon *h;

	if (why != NULL)
		return;
	h = must_alloc(sizeof(*h));
	*h = registry_own_horizon();
	loop_post(server.dir->loop, push_horizon, h);
}

void dir_registry_raise_horizon(struct registry_horizon h)
{
	if (h.version > server.pushed_horizon)
		registry_raise_horizon(h, on_horizon_raised, NULL);
}

/* Reading. */

void dir_registry_follow(struct dir_session *s, const struct mupdate_line *line)
{
	struct registry_txn *t = registry_read();
	struct registry_horizon horizon = registry_horizon_in(t);
	uint64_t digests[REGISTRY_BUCKETS];
	struct buffer out = { 0 };
	const bool ok = registry_digests(t, digests);

	s->follows_registry = s->uses_registry = true;
	for (size_t i = 0; i < REGISTRY_BUCKETS; i++) {
		for (int shift = 60; shift >= 0; shift -= 4)
			buffer_add_u8(&out, (uint8_t) "0123456789abcdef"[digests[i] >> shift & 15]);
	}
	buffer_add_u8(&out, ' ');
	horizon.version = server.pushed_horizon;
	registry_horizon_write(&out, horizon);
	answer_read(s, line->tag, t, ok, &out);
}

/* Append the answer that carries a page: where the next one begins, a line feed, and BATCH. Frees both. */
static void add_page(const struct dir_session *s, struct buffer *out, struct buffer *position, struct buffer *batch)
{
	buffer_add(out, buffer_bytes(position));
	buffer_add_u8(out, '\n');
	add_records_for(s, buffer_bytes(batch), out);
	buffer_fini(position);
	buffer_fini(batch);
}

/* XREGPULL buckets position */
void dir_registry_pull(struct dir_session *s, const struct mupdate_line *line)
{
	struct registry_txn *t = registry_read();
	struct buffer position = { 0 }, batch = { 0 }, out = { 0 };
	bool ok;

	buffer_add(&position, line->args[1]);
	ok = registry_export_buckets(t, line->args[0], &position, &batch);
	add_page(s, &out, &position, &batch);
	answer_read(s, line->tag, t, ok, &out);
}

/* XREGSINCE position */
void dir_registry_since(struct dir_session *s, const struct mupdate_line *line)
{
	struct registry_txn *t = registry_read();
	struct buffer position = { 0 }, batch = { 0 }, out = { 0 };
	bool ok;

	buffer_add(&position, line->args[0]);
	ok = registry_export_recent(t, &position, &batch);
	add_page(s, &out, &position, &batch);
	answer_read(s, line->tag, t, ok, &out);
}

/* XREGLIST prefix after */
void dir_registry_list(struct dir_session *s, const struct mupdate_line *line)
{
	struct registry_txn *t = registry_read();
	struct buffer last = { 0 }, batch = { 0 }, out = { 0 };

	if (!registry_export(t, line->args[0], line->args[1], REGISTRY_PAGE_BYTES, &batch, &last))
		buffer_clear(&last);
	add_page(s, &out, &last, &batch);
	answer_read(s, line->tag, t, true, &out);
}

/* XREGFIND label text position */
void dir_registry_find(struct dir_session *s, const struct mupdate_line *line)
{
	const struct registry_query query = { .label = line->args[0], .text = line->args[1] };
	struct registry_txn *t = registry_read();
	struct buffer next = { 0 }, batch = { 0 }, out = { 0 };
	uint64_t position = 0;
	const bool ok = (line->args[2].n == 0 || bytes_to_u64(line->args[2], UINT32_MAX, &position)) &&
	                registry_export_found(t, &query, &position, REGISTRY_PAGE_BYTES, &batch);

	if (position > 0)
		buffer_add_u64(&next, position);
	add_page(s, &out, &next, &batch);
	answer_read(s, line->tag, t, ok, &out);
}

/* XREGSELECT prefix tag after */
void dir_registry_select(struct dir_session *s, const struct mupdate_line *line)
{
	const struct registry_selection q = { .prefix = line->args[0], .tag = line->args[1], .after = line->args[2] };
	struct registry_txn *t = registry_read();
	struct buffer last = { 0 }, batch = { 0 }, out = { 0 };

	if (!registry_export_selected(t, &q, REGISTRY_PAGE_BYTES, &batch, &last))
		buffer_clear(&last);
	add_page(s, &out, &last, &batch);
	answer_read(s, line->tag, t, true, &out);
}

/* XREGGET keys: one a line. The answer may end before the last one. */
void dir_registry_get(struct dir_session *s, const struct mupdate_line *line)
{
	struct registry_txn *t = registry_read();
	struct buffer batch = { 0 }, out = { 0 };

	for (struct bytes keys = line->args[0]; keys.n > 0 && batch.n < REGISTRY_PAGE_BYTES;) {
		const struct registry_line absent = { .key = bytes_cut(&keys, '\n') };

		if (!registry_export_record(t, absent.key, &batch) && registry_key_is_valid(absent.key))
			registry_batch_add(&batch, &absent);
	}
	add_records_for(s, buffer_bytes(&batch), &out);
	buffer_fini(&batch);
	answer_read(s, line->tag, t, true, &out);
}

static bool has_released_daemon(void)
{
	MAP_EACH (entry, &server.dir->sessions) {
		const struct dir_session *s = entry.value;

		if ((s->has_joined || s->front != NULL) && !s->follows_registry)
			return true;
	}
	return false;
}

/* Whether the cluster keeps accounts: "yes", "no", "not yet" or "unknown". The last two may change in a moment. */
void dir_registry_open(struct dir_session *s, const struct mupdate_line *line)
{
	struct registry_txn *t = registry_read();
	const bool are_kept = accounts_are_kept(t);
	const enum certainty answer = registry_certainty(t, REGISTRY_TO_DESTROY, are_kept);
	struct buffer out = { 0 };

	s->uses_registry = true;
	if (!are_kept && has_released_daemon())
		buffer_add_str(&out, "no");
	else
		buffer_add_str(&out, answer == NOT_KNOWN_YET ? "unknown" : answer == CERTAIN_YES ? "yes" : "not yet");
	answer_read(s, line->tag, t, true, &out);
}

/* Writing. */

static void answer_pending(void *arg)
{
	struct pending *p = arg;
	struct dir_session *s = dir_session_find(server.dir, p->session);
	struct buffer all = { 0 };
	struct bytes results;
	struct fault why;

	for (size_t i = 0; i < p->count; i++) {
		buffer_add(&all, buffer_bytes(&p->parts[i].result));
		buffer_fini(&p->parts[i].result);
	}
	results = buffer_bytes(&all);
	if (s != NULL && p->is_offer && !registry_result_next(&results, &why))
		dir_answer(s, buffer_bytes(&p->tag), "NO", why.what);
	else if (s != NULL)
		dir_answer_data(s, buffer_bytes(&p->tag), results);
	if (s != NULL && p->is_unordered)
		s->has_unordered_put = false;
	else if (s != NULL)
		resume(s);
	buffer_fini(&all);
	buffer_fini(&p->tag);
	free(p);
}

static void on_result(void *arg, const struct fault *why)
{
	struct part *part = arg;

	if (part->result.n == 0)
		registry_result_add(&part->result, why);
	if (--part->of->left == 0)
		loop_post(server.dir->loop, answer_pending, part->of);
}

static struct pending *begin_pending(struct dir_session *s, const struct mupdate_line *line)
{
	struct pending *p = must_calloc(1, sizeof(*p));

	p->session = s->id;
	p->count = p->left = line->count;
	for (size_t i = 0; i < p->count; i++)
		p->parts[i].of = p;
	buffer_add(&p->tag, line->tag);
	s->is_awaiting_registry = true;
	return p;
}

/* A restricted frontend cannot teach the directory anything, but its forgotten records must still be refuted. */
static void select_refutable(struct bytes batch, struct buffer *to)
{
	struct registry_txn *t = registry_read();
	const uint64_t horizon = registry_horizon_in(t).version;
	struct registry_line line;

	while (registry_batch_next(&batch, &line)) {
		if (registry_horizon_covers(horizon, &line) && registry_version(t, "", line.key) == 0 &&
		    !registry_has_failed(t, NULL))
			registry_batch_add(to, &line);
	}
	registry_end(&t);
}

/* XREGOFFER batch */
void dir_registry_offer(struct dir_session *s, const struct mupdate_line *line)
{
	struct buffer selected = { 0 };
	struct fault why;

	if (s->is_restricted)
		select_refutable(line->args[0], &selected);
	if (s->is_restricted || dir_guard_select_offer(s, line->args[0], &selected, &why)) {
		struct pending *p = begin_pending(s, line);

		p->is_offer = true;
		registry_offer(buffer_bytes(&selected), on_result, &p->parts[0]);
	} else {
		dir_answer(s, line->tag, "NO", why.what);
		/* A report of mailboxes may follow, which would give new accounts to the users in these records. */
		if (s->has_synced_registry && s->has_joined) {
			s->is_over = true;
			conn_close(s->conn);
		}
	}
	buffer_fini(&selected);
}

/* XREGPUT request...: each is committed or refused separately. */
void dir_registry_put(struct dir_session *s, const struct mupdate_line *line)
{
	struct pending *p;
	struct fault why;

	for (size_t i = 0; i < line->count; i++) {
		if (!registry_batch_check(line->args[i], true, &why) ||
		    (s->is_restricted && !frontend_records_allow(line->args[i], s->front, &why))) {
			dir_answer(s, line->tag, "NO", why.what);
			return;
		}
	}
	p = begin_pending(s, line);
	if (s->follows_registry && !s->has_unordered_put &&
	    bytes_starts(line->tag, BYTES_LIT(REGISTRY_UNORDERED_TAG))) {
		p->is_unordered = s->has_unordered_put = true;
		s->is_awaiting_registry = false;
	}
	for (size_t i = 0; i < line->count; i++) {
		if (dir_guard_allows_update(s, line->args[i], &why)) {
			registry_commit(line->args[i], on_result, &p->parts[i]);
			continue;
		}
		/* The answer waits for its turn, so that it follows the change which has outdated the request. */
		registry_result_add(&p->parts[i].result, &why);
		registry_merge(BYTES_NONE, on_result, &p->parts[i]);
	}
}

void dir_registry_reach_changed(struct directory *d)
{
	registry_set_state(server.has_compared && atomic_load(&d->is_in_reach) ? REGISTRY_CURRENT : REGISTRY_DETACHED);
}

void dir_registry_compared(struct directory *d)
{
	server.has_compared = true;
	dir_registry_reach_changed(d);
}

static bool has_forgotten_changes(void)
{
	struct registry_txn *t = registry_read();
	const bool has = change_last_forgotten(t) != 0;

	registry_end(&t);
	return has;
}

void dir_registry_synced(struct dir_session *s, const struct mupdate_line *line)
{
	if (!s->follows_registry) {
		dir_answer(s, line->tag, "BAD", "XREGFOLLOW comes first");
		return;
	}
	/* It would take the remaining log for complete, and might give old mail and rights to a name's new owner. */
	if (line->count == 0 && s->server != NULL && has_forgotten_changes()) {
		dir_answer(s, line->tag, "NO",
		           "the cluster has forgotten deleted users, so this member must be upgraded");
		return;
	}
	s->has_synced_registry = true;
	s->is_ahead = false;
	if (s->is_restricted) {
		dir_answer(s, line->tag, "OK", "done");
		return;
	}
	if (line->count > 0 && !dir_guard_doubts(s))
		dir_registry_raise_horizon(registry_horizon_parse(line->args[0]));
	dir_registry_compared(s->dir);
	if (s->dir->etcd != NULL)
		dir_etcd_set_compared(s->dir->etcd);
	dir_answer(s, line->tag, "OK", "done");
}

/* Life. */

void dir_registry_left(struct dir_session *s)
{
	if (!s->uses_registry && !s->is_awaiting_registry)
		return;
	s->follows_registry = false;
	dir_confirm_left(s);
}

void dir_registry_start(struct directory *d)
{
	static const struct registry_link in_lmdb = { .changed = on_changed };
	static const struct registry_link in_etcd = { .commit = dir_etcd_registry_commit,
		                                      .offer = dir_etcd_registry_offer,
		                                      .forgotten = dir_etcd_registry_forget,
		                                      .changed = on_changed };

	server.dir = d;
	server.pushed_horizon = registry_own_horizon().version;
	dir_confirm_start();
	registry_index_recent();
	registry_set_link(d->is_on_etcd ? &in_etcd : &in_lmdb);
}
