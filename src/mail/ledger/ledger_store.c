/* ledger_store.c - a ledger's log is cut into pieces, which are attributes of the top mailbox of its tree. So it is
 * replicated, moved, backed up and deleted with the account.
 *
 * A *head* names the current pieces, and is written in the same entry as the last of them. New operations absorb the
 * preceding pieces that are not larger, which keeps their number low. A log that has doubled is replaced by a snapshot.
 */
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "arena_grow.h"
#include "clock.h"
#include "cursor.h"
#include "ledger_private.h"
#include "log.h"
#include "time_trust.h"

#define LEDGER_FORMAT 1
#define LEDGER_HEAD "head"
#define PIECE_BYTES (512u << 10)
#define SMALL_PIECE_BYTES 256
#define PIECES_PER_ENTRY 4
#define LOG_BYTES_PER_EMAIL 100 /* in a snapshot, roughly */
#define LOG_SLACK_BYTES (64u << 10)
#define MAX_CHANGE_NUMBER 0xf0000000u /* a ledger that reaches this begins again */
#define UNUSED_LEDGER_DAYS 90         /* after which that of another user than the owner is deleted */
#define HEAD_REFRESH_DAYS 30          /* an older head is written again, to show that its ledger is used */

struct ledger_head {
	uint64_t format, first, end, bytes, snapshot_bytes, day;
};

static bool read_ledger_head(struct bytes value, struct ledger_head *h_r)
{
	struct cursor c = cursor_of(value);

	return cursor_varint(&c, &h_r->format) && h_r->format == LEDGER_FORMAT && cursor_varint(&c, &h_r->first) &&
	       cursor_varint(&c, &h_r->end) && cursor_varint(&c, &h_r->bytes) &&
	       cursor_varint(&c, &h_r->snapshot_bytes) && cursor_varint(&c, &h_r->day) && h_r->first <= h_r->end &&
	       h_r->end <= UINT32_MAX;
}

static uint32_t ledger_today(void)
{
	return (uint32_t)(clock_wall_s() / LEDGER_DAY_S);
}

/* The days before the result are more than DAYS ago. */
static uint32_t ledger_cutoff_day(int64_t days)
{
	return (uint32_t)(time_trust_cutoff(days * LEDGER_DAY_S) / LEDGER_DAY_S);
}

static struct bytes piece_name(struct arena *a, const struct ledger_storage *s, uint32_t piece)
{
	return bytes_of(arena_printf(a, "%s/%08x", s->viewer, piece));
}

static enum store_result read_ledger_attribute(struct store_view *v, mailbox_id_t mailbox, struct bytes name,
                                               struct bytes *value_r)
{
	const struct attribute of = { .user = BYTES_LIT(LEDGER_USER), .name = name };

	*value_r = BYTES_NONE;
	return store_view_attribute(v, mailbox, &of, value_r, NULL);
}

bool ledger_is_stored(struct store_view *v, mailbox_id_t mailbox, const char *viewer)
{
	struct arena a = { 0 };
	struct bytes head;

	(void)read_ledger_attribute(v, mailbox, bytes_of(arena_printf(&a, "%s/" LEDGER_HEAD, viewer)), &head);
	arena_fini(&a);
	return head.n > 0;
}

/* ---- loading ---- */

/* The index is mapped without read-ahead, so a cold piece would be read page by page. */
static void request_pages(struct bytes piece)
{
	const uintptr_t offset = (uintptr_t)piece.p % (uintptr_t)sysconf(_SC_PAGESIZE);

	(void)madvise((void *)((uintptr_t)piece.p - offset), piece.n + offset, MADV_WILLNEED);
}

static enum store_result read_ledger_log(const struct ledger_storage *s, struct store_view *v, struct buffer *to)
{
	enum store_result result = STORE_OK;
	struct arena a = { 0 };

	for (uint32_t i = s->first; result == STORE_OK && i < s->end; i++) {
		struct bytes piece;

		result = read_ledger_attribute(v, s->mailbox, piece_name(&a, s, i), &piece);
		if (piece.n > SMALL_PIECE_BYTES)
			request_pages(piece);
		buffer_add(to, piece);
	}
	arena_fini(&a);
	return result;
}

static void reset_content(struct ledger_content *c)
{
	ledger_content_fini(c);
	ledger_content_init(c);
}

/* STORE_OK, FAILED, or another result if there is no usable ledger. */
static enum store_result load_content(struct ledger_content *c, struct ledger_storage *s, struct store_view *v)
{
	struct buffer log = { 0 };
	enum store_result result;
	struct ledger_head h;

	reset_content(c);
	s->first = s->end = 0;
	s->bytes = s->snapshot_bytes = 0;
	if (!read_ledger_head(buffer_bytes(&s->head), &h))
		return STORE_BAD;
	s->first = (uint32_t)h.first;
	s->end = (uint32_t)h.end;
	s->bytes = h.bytes;
	s->snapshot_bytes = h.snapshot_bytes;
	result = read_ledger_log(s, v, &log);
	if (result == STORE_OK &&
	    (log.n != h.bytes || !ledger_replay(c, buffer_bytes(&log)) || c->number > MAX_CHANGE_NUMBER))
		result = STORE_BAD;
	buffer_fini(&log);
	return result;
}

bool ledger_load(struct ledger_content *c, struct ledger_storage *s, struct store_view *v, mailbox_id_t mailbox,
                 struct mail_error *e)
{
	const epoch_t epoch = store_view_epoch(view_numbered(v, partition_of(mailbox)));
	struct arena a = { 0 };
	struct bytes head;
	enum store_result result =
		read_ledger_attribute(v, mailbox, bytes_of(arena_printf(&a, "%s/" LEDGER_HEAD, s->viewer)), &head);

	arena_fini(&a);
	if (result == STORE_FAILED)
		return mail_store_succeeded(result, e);
	/* Pending operations may describe changes that were lost with an earlier term. */
	if (s->mailbox == mailbox && s->epoch == epoch && bytes_equal(head, buffer_bytes(&s->head)) &&
	    c->number <= MAX_CHANGE_NUMBER)
		return true;
	s->mailbox = mailbox;
	s->epoch = epoch;
	buffer_clear(&s->head);
	buffer_add(&s->head, head);
	result = load_content(c, s, v);
	if (result == STORE_FAILED) {
		s->mailbox = 0;
		return mail_store_succeeded(result, e);
	}
	s->is_new = result != STORE_OK;
	s->number = s->is_new ? 0 : c->number;
	if (s->is_new) {
		if (head.n > 0)
			log_event(LOG_WARNING, "jmap.ledger.discarded", LOG_U64("mailbox", untagged(mailbox)));
		reset_content(c);
		ledger_begin_history(c);
	}
	return true;
}

/* ---- saving ---- */

struct ledger_write {
	struct arena arena;
	struct ledger_storage next;
	struct buffer log; /* becomes the pieces from next.end on */
	struct attribute_change *changes;
	size_t count, cap;
};

static void add_ledger_change(struct ledger_write *w, struct bytes name, struct bytes value, bool is_set)
{
	w->changes = arena_grow(&w->arena, w->changes, w->count, &w->cap, sizeof(*w->changes));
	w->changes[w->count++] = (struct attribute_change){
		.user = BYTES_LIT(LEDGER_USER), .name = name, .value = value, .is_set = is_set
	};
}

/* Put the last pieces in front of W's log, as long as they are not larger than it. */
static void absorb_pieces(struct ledger_write *w, struct store_view *v)
{
	struct ledger_storage *s = &w->next;

	while (s->end > s->first) {
		const struct bytes name = piece_name(&w->arena, s, s->end - 1);
		struct bytes piece;

		if (read_ledger_attribute(v, s->mailbox, name, &piece) != STORE_OK ||
		    piece.n > w->log.n + SMALL_PIECE_BYTES || piece.n + w->log.n > PIECE_BYTES)
			return;
		(void)buffer_reserve(&w->log, piece.n);
		memmove(w->log.p + piece.n, w->log.p, w->log.n);
		memcpy(w->log.p, piece.p, piece.n);
		w->log.n += piece.n;
		s->end--;
		add_ledger_change(w, name, BYTES_NONE, false);
	}
}

static struct bytes viewer_of_attribute(const struct attribute *of)
{
	return bytes_sub(of->name, 0, bytes_find(of->name, '/'));
}

/* False: VIEWER is the owner, or has no head. */
static bool read_guest_head(struct store_view *v, mailbox_id_t mailbox, struct bytes viewer, struct arena *a,
                            struct ledger_head *h_r)
{
	const char *name = arena_printf(a, "%.*s/" LEDGER_HEAD, BYTES_FMT(viewer));
	struct bytes head;

	return !bytes_equal_str(viewer, LEDGER_OWNER) &&
	       read_ledger_attribute(v, mailbox, bytes_of(name), &head) == STORE_OK && read_ledger_head(head, h_r);
}

static bool is_unused_ledger(const struct ledger_head *h)
{
	return h->day < ledger_cutoff_day(UNUSED_LEDGER_DAYS);
}

/* Remove the pieces of this ledger that W's log will not overwrite, including those of an interrupted write, and the
 * ledgers that nobody uses. */
static void remove_old_pieces(struct ledger_write *w, struct store_view *v)
{
	const struct ledger_storage *s = &w->next;
	const uint32_t count = (uint32_t)((w->log.n + PIECE_BYTES - 1) / PIECE_BYTES);
	const struct bytes first = piece_name(&w->arena, s, s->first), end = piece_name(&w->arena, s, s->first + count);
	struct view_attributes it;
	struct attribute of;
	struct ledger_head h;

	store_view_attributes(v, s->mailbox, 0, BYTES_LIT(LEDGER_USER), &it);
	while (view_attributes_next(&it, &of)) {
		const struct bytes viewer = viewer_of_attribute(&of);

		if (bytes_equal_str(viewer, s->viewer)
		            ? bytes_compare(of.name, first) < 0 || bytes_compare(of.name, end) >= 0
		            : read_guest_head(v, s->mailbox, viewer, &w->arena, &h) && is_unused_ledger(&h))
			add_ledger_change(w, arena_copy(&w->arena, of.name), BYTES_NONE, false);
	}
	view_attributes_end(&it);
}

static uint64_t estimate_snapshot(const struct ledger_content *c, const struct ledger_storage *s)
{
	const uint64_t bytes = (uint64_t)c->live_emails * LOG_BYTES_PER_EMAIL;

	return bytes > s->snapshot_bytes ? bytes : s->snapshot_bytes;
}

static bool needs_snapshot(const struct ledger_content *c, const struct ledger_storage *s)
{
	return s->bytes + c->pending.n > 2 * estimate_snapshot(c, s) + LOG_SLACK_BYTES;
}

static bool needs_saving(const struct ledger_content *c, const struct ledger_storage *s)
{
	struct ledger_head h;

	return c->number != s->number || c->pending.n >= LOG_SLACK_BYTES ||
	       (read_ledger_head(buffer_bytes(&s->head), &h) && h.day + HEAD_REFRESH_DAYS < ledger_today());
}

static uint64_t count_guest_bytes(struct store_view *v, mailbox_id_t mailbox)
{
	struct view_attributes it;
	struct attribute of;
	struct ledger_head h;
	uint64_t bytes = 0;

	store_view_attributes(v, mailbox, 0, BYTES_LIT(LEDGER_USER), &it);
	while (view_attributes_next(&it, &of)) {
		if (bytes_ends(of.name, BYTES_LIT("/" LEDGER_HEAD)) &&
		    !bytes_equal_str(viewer_of_attribute(&of), LEDGER_OWNER) && read_ledger_head(of.value, &h) &&
		    !is_unused_ledger(&h))
			bytes += h.bytes;
	}
	view_attributes_end(&it);
	return bytes;
}

/* Whether S may grow to BYTES. Counting costs a walk, so it is done once for each LOG_SLACK_BYTES. */
static bool ledger_has_room(struct ledger_storage *s, uint64_t bytes, struct store_view *v, const struct config *cfg)
{
	const bool was_refused = s->is_refused;

	s->is_refused = strcmp(s->viewer, LEDGER_OWNER) != 0 &&
	                (s->is_new || bytes / LOG_SLACK_BYTES > s->bytes / LOG_SLACK_BYTES) &&
	                count_guest_bytes(v, s->mailbox) + bytes > config_number(cfg, "jmap_guest_indexes") + s->bytes;
	if (s->is_refused && !was_refused)
		log_event(LOG_WARNING, "jmap.ledger.refused", LOG_U64("mailbox", untagged(s->mailbox)));
	return !s->is_refused;
}

static bool submit_ledger_changes(struct mail_task *t, mailbox_id_t mailbox, const struct attribute_change *changes,
                                  size_t count, struct mail_error *e)
{
	struct intent in = {
		.op = INTENT_ATTRIBUTE,
		.attribute = { .mailbox = mailbox, .is_of_mailbox = true, .changes = { .at = changes, .count = count } }
	};
	struct mail_step step = { .start = mail_step_submit, .arg = &in }, *steps = &step;
	const bool ok = mail_task_run(t, &steps, 1);

	if (!ok)
		*e = step.error;
	return ok;
}

/* The last entry has the removals, so the old pieces stay valid until the head changes. */
static bool write_ledger_pieces(struct ledger_write *w, const struct ledger_content *c, struct mail_task *t,
                                struct mail_error *e)
{
	struct ledger_storage *s = &w->next;
	const size_t removals = w->count;

	for (size_t at = 0; at < w->log.n; at += PIECE_BYTES) {
		if (w->count - removals == PIECES_PER_ENTRY) {
			if (!submit_ledger_changes(t, s->mailbox, w->changes + removals, PIECES_PER_ENTRY, e))
				return false;
			w->count = removals;
		}
		add_ledger_change(w, piece_name(&w->arena, s, s->end++),
		                  bytes_sub(buffer_bytes(&w->log), at, PIECE_BYTES), true);
	}
	/* The number and the tag make each head unique. */
	const uint64_t head[] = {
		LEDGER_FORMAT,     s->first,       s->end,    s->bytes,
		s->snapshot_bytes, ledger_today(), c->number, c->branches.at[c->branches.count - 1].value
	};

	for (size_t i = 0; i < sizeof(head) / sizeof(head[0]); i++)
		buffer_add_varint(&s->head, head[i]);
	add_ledger_change(w, bytes_of(arena_printf(&w->arena, "%s/" LEDGER_HEAD, s->viewer)), buffer_bytes(&s->head),
	                  true);
	return submit_ledger_changes(t, s->mailbox, w->changes, w->count, e);
}

static void plan_ledger_write(struct ledger_write *w, const struct ledger_content *c, struct store_view *v,
                              bool is_snapshot)
{
	struct ledger_storage *s = &w->next;

	if (is_snapshot)
		ledger_write_snapshot(c, ledger_cutoff_day(LEDGER_HISTORY_DAYS), &w->log);
	else
		buffer_add(&w->log, buffer_bytes(&c->pending));
	if (is_snapshot || s->is_new) {
		s->first = s->end; /* so a repeated attempt needs no further space */
		remove_old_pieces(w, v);
		s->bytes = s->snapshot_bytes = w->log.n;
	} else {
		s->bytes += w->log.n;
		absorb_pieces(w, v);
	}
	s->head = (struct buffer){ 0 };
	s->number = c->number;
	s->is_new = false;
}

/* A snapshot has other indexes, so the content is read from it again. */
static void adopt_snapshot(struct ledger_content *c, struct bytes snapshot)
{
	struct ledger_content old = *c;

	ledger_content_init(c);
	(void)ledger_replay(c, snapshot);
	c->has_own_branch = old.has_own_branch;
	for (uint32_t i = 1; i < c->l.folder_count; i++) {
		struct ledger_folder *f = &c->l.folders[i];
		const struct ledger_folder *was = &old.l.folders[ledger_find_folder(&old.l, bytes_of(f->id))];

		f->name = bytes_to_str(bytes_of(was->name));
		f->handle = was->handle;
	}
	ledger_content_fini(&old);
}

bool ledger_save(struct ledger_content *c, struct ledger_storage *s, bool may_compact, struct mail_task *t,
                 struct mail_error *e)
{
	const bool is_snapshot = may_compact && !s->is_new && needs_snapshot(c, s);
	struct ledger_write w = { 0 };
	struct store_view *v;
	struct fault why;
	bool ok;

	if (!is_snapshot && !needs_saving(c, s))
		return true;
	v = mail_view(&t->user, &why);
	if (v == NULL)
		return mail_fail_with(e, &why);
	if (!ledger_has_room(s, is_snapshot ? estimate_snapshot(c, s) : s->bytes + c->pending.n, v,
	                     t->user.server->cfg)) {
		store_view_close(&v);
		return true;
	}
	w.next = *s;
	plan_ledger_write(&w, c, v, is_snapshot);
	store_view_close(&v);
	ok = write_ledger_pieces(&w, c, t, e);
	buffer_fini(ok ? &s->head : &w.next.head);
	if (ok) {
		*s = w.next;
		buffer_fini(&c->pending);
		if (is_snapshot)
			adopt_snapshot(c, buffer_bytes(&w.log));
	}
	buffer_fini(&w.log);
	arena_fini(&w.arena);
	return ok || e->code == MAIL_NO_SPACE;
}
