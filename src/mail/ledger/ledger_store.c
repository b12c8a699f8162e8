/* ledger_store.c - a ledger's log is cut into pieces, which are attributes of the top mailbox of its tree. So it is
 * replicated, moved, backed up and deleted with the account.
 *
 * A *head* names the current pieces, and is written in the same entry as the last of them. New operations absorb the
 * preceding pieces that are not larger, which keeps their number low. A log that has doubled is replaced by a snapshot.
 *
 * The pages of its image are attributes too, and are brought up to date when the tail has grown. They change only
 * together with the head, so they are valid as long as that is the same. An earlier release ignores them, and writes
 * a head that names no image. */
#include <malloc.h>
#include <string.h>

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
#define PAGES_PER_ENTRY 512
#define MAX_REMOVED_PAGES 100000 /* in one entry, which has a limited size; others wait for the next snapshot */
#define MAX_TAIL_BYTES (32u << 10)
#define MAX_RELOADED_TAIL_BYTES (2u << 10) /* a ledger that has left the cache will probably do so again */
#define IMAGE_BYTES_PER_LOG_BYTE 3
#define MAX_CHANGE_NUMBER 0xf0000000u /* a ledger that reaches this begins again */
#define UNUSED_LEDGER_DAYS 90         /* after which that of another user than the owner is deleted */
#define HEAD_REFRESH_DAYS 30          /* an older head is written again, to show that its ledger is used */

struct ledger_head {
	uint64_t format, first, end, bytes, snapshot_bytes, day, number, tag, image;
};

static bool read_ledger_head(struct bytes value, struct ledger_head *h_r)
{
	uint64_t *const fields[] = { &h_r->format,         &h_r->first, &h_r->end,    &h_r->bytes,
		                     &h_r->snapshot_bytes, &h_r->day,   &h_r->number, &h_r->tag };
	struct cursor c = cursor_of(value);

	for (size_t i = 0; i < sizeof(fields) / sizeof(fields[0]); i++) {
		if (!cursor_varint(&c, fields[i]))
			return false;
	}
	if (!cursor_varint(&c, &h_r->image))
		h_r->image = 0;
	return h_r->format == LEDGER_FORMAT && h_r->first <= h_r->end && h_r->end <= UINT32_MAX;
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

static struct bytes ledger_head_name(struct arena *a, const char *viewer)
{
	return bytes_of(arena_printf(a, "%s/" LEDGER_HEAD, viewer));
}

static struct bytes image_root_name(struct arena *a, const struct ledger_storage *s)
{
	return bytes_of(arena_printf(a, LEDGER_IMAGE_MARK "%s/", s->viewer));
}

static struct bytes image_page_name(struct arena *a, const struct ledger_storage *s, uint32_t table, uint32_t page)
{
	return bytes_of(arena_printf(a, LEDGER_IMAGE_MARK "%s/%x.%06x", s->viewer, table, page));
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

	(void)read_ledger_attribute(v, mailbox, ledger_head_name(&a, viewer), &head);
	arena_fini(&a);
	return head.n > 0;
}

/* ---- loading ---- */

/* Apply the log from the byte FROM on. STORE_OK, FAILED, or another result if it is not usable. */
static enum store_result replay_stored_log(struct ledger_content *c, const struct ledger_storage *s,
                                           struct store_view *v, uint64_t from)
{
	enum store_result result = STORE_OK;
	struct buffer log = { 0 };
	struct arena a = { 0 };
	struct bytes *pieces = NULL; /* the last is first */
	size_t count = 0, cap = 0;
	uint64_t left = s->bytes - from;

	for (uint32_t end = s->end; result == STORE_OK && left > 0 && end > s->first; end--) {
		struct bytes piece;

		result = read_ledger_attribute(v, s->mailbox, piece_name(&a, s, end - 1), &piece);
		pieces = arena_grow(&a, pieces, count, &cap, sizeof(*pieces));
		pieces[count] = piece.n > left ? bytes_from(piece, piece.n - (size_t)left) : piece;
		left -= pieces[count++].n;
	}
	while (count > 0)
		buffer_add(&log, pieces[--count]);
	if (result == STORE_OK && (left > 0 || !ledger_replay(c, buffer_bytes(&log)) || c->number > MAX_CHANGE_NUMBER))
		result = STORE_BAD;
	buffer_fini(&log);
	arena_fini(&a);
	return result;
}

/* ledger_read_fn. No view may be kept while a task waits, so each page is read from a new one. */
static bool read_image_page(void *storage, uint32_t table, uint32_t page, uint8_t *to)
{
	const struct ledger_storage *s = storage;
	struct arena a = { 0 };
	struct bytes head, data;
	struct fault why;
	struct store_view *v = store_set_view(s->stores, &why);
	const bool ok = v != NULL &&
	                read_ledger_attribute(v, s->mailbox, ledger_head_name(&a, s->viewer), &head) == STORE_OK &&
	                bytes_equal(head, buffer_bytes(&s->head)) &&
	                read_ledger_attribute(v, s->mailbox, image_page_name(&a, s, table, page), &data) == STORE_OK &&
	                data.n <= LEDGER_PAGE_BYTES;

	if (ok)
		memcpy(to, data.p, data.n);
	store_view_close(&v);
	arena_fini(&a);
	return ok;
}

static void reset_content(struct ledger_content *c)
{
	ledger_content_fini(c);
	ledger_content_init(c);
}

static bool load_image(struct ledger_content *c, struct ledger_storage *s, struct store_view *v, uint64_t image)
{
	struct arena a = { 0 };
	struct cursor root;
	struct bytes value;

	(void)read_ledger_attribute(v, s->mailbox, image_root_name(&a, s), &value);
	arena_fini(&a);
	root = cursor_of(value);
	if (cursor_varint(&root, &s->image) && s->image == image && cursor_varint(&root, &s->imaged_bytes) &&
	    s->imaged_bytes <= s->bytes && ledger_open_image(c, cursor_rest(&root), read_image_page, s) &&
	    replay_stored_log(c, s, v, s->imaged_bytes) == STORE_OK)
		return true;
	s->image = s->imaged_bytes = 0;
	reset_content(c);
	return false;
}

/* STORE_OK, FAILED, or another result if there is no usable ledger. */
static enum store_result load_content(struct ledger_content *c, struct ledger_storage *s, struct store_view *v)
{
	const bool trusts_image = !c->l.pages.is_lost;
	struct ledger_head h;

	reset_content(c);
	s->first = s->end = 0;
	s->bytes = s->snapshot_bytes = s->image = s->imaged_bytes = 0;
	s->defers_image = false;
	if (!read_ledger_head(buffer_bytes(&s->head), &h))
		return STORE_BAD;
	s->first = (uint32_t)h.first;
	s->end = (uint32_t)h.end;
	s->bytes = h.bytes;
	s->snapshot_bytes = h.snapshot_bytes;
	s->is_just_loaded = trusts_image && h.image != 0 && load_image(c, s, v, h.image);
	return s->is_just_loaded ? STORE_OK : replay_stored_log(c, s, v, 0);
}

bool ledger_load(struct ledger_content *c, struct ledger_storage *s, struct store_view *v, mailbox_id_t mailbox,
                 struct mail_error *e)
{
	const epoch_t epoch = store_view_epoch(view_numbered(v, partition_of(mailbox)));
	struct arena a = { 0 };
	struct bytes head;
	enum store_result result = read_ledger_attribute(v, mailbox, ledger_head_name(&a, s->viewer), &head);

	arena_fini(&a);
	if (result == STORE_FAILED)
		return mail_store_succeeded(result, e);
	/* Pending operations may describe changes that were lost with an earlier term. */
	if (s->mailbox == mailbox && s->epoch == epoch && bytes_equal(head, buffer_bytes(&s->head)) &&
	    c->number <= MAX_CHANGE_NUMBER && !c->l.pages.is_lost)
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

static bool is_of_image(const struct attribute *of)
{
	return bytes_starts(of->name, BYTES_LIT(LEDGER_IMAGE_MARK));
}

static struct bytes viewer_of_attribute(const struct attribute *of)
{
	return bytes_from(bytes_sub(of->name, 0, bytes_find(of->name, '/')), is_of_image(of));
}

static bool is_unused_ledger(const struct ledger_head *h)
{
	return h->day < ledger_cutoff_day(UNUSED_LEDGER_DAYS);
}

/* Whether OF belongs to the unused ledger of a guest, or to an image that an earlier release has left behind. */
static bool is_abandoned_attribute(struct store_view *v, mailbox_id_t mailbox, const struct attribute *of,
                                   struct arena *a)
{
	const char *viewer = arena_str(a, viewer_of_attribute(of));
	struct ledger_head h;
	struct bytes head;

	if (read_ledger_attribute(v, mailbox, ledger_head_name(a, viewer), &head) != STORE_OK ||
	    !read_ledger_head(head, &h))
		return is_of_image(of);
	return (is_of_image(of) && h.image == 0) || (strcmp(viewer, LEDGER_OWNER) != 0 && is_unused_ledger(&h));
}

/* Remove the pieces of this ledger that W's log will not overwrite, including those of an interrupted write, its
 * image, and what others have abandoned. Images are large, so a new ledger that removes nothing else skips them. */
static void remove_old_pieces(struct ledger_write *w, struct store_view *v)
{
	const struct ledger_storage *s = &w->next;
	const uint32_t count = (uint32_t)((w->log.n + PIECE_BYTES - 1) / PIECE_BYTES);
	const struct bytes first = piece_name(&w->arena, s, s->first), end = piece_name(&w->arena, s, s->first + count);
	struct view_attributes it;
	struct attribute of;

	store_view_attributes(v, s->mailbox, 0, BYTES_LIT(LEDGER_USER), &it);
	while (view_attributes_next(&it, &of) &&
	       (!is_of_image(&of) || (w->count > 0 && w->count < MAX_REMOVED_PAGES))) {
		if (bytes_equal_str(viewer_of_attribute(&of), s->viewer)
		            ? bytes_compare(of.name, first) < 0 || bytes_compare(of.name, end) >= 0
		            : is_abandoned_attribute(v, s->mailbox, &of, &w->arena))
			add_ledger_change(w, arena_copy(&w->arena, of.name), BYTES_NONE, false);
	}
	view_attributes_end(&it);
}

static uint64_t estimate_snapshot(const struct ledger_content *c, const struct ledger_storage *s)
{
	const uint64_t bytes = (uint64_t)c->l.live_emails * LOG_BYTES_PER_EMAIL;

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
	while (view_attributes_next(&it, &of) && !is_of_image(&of)) {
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

/* Journal W's changes with the head of w->next. The number, the tag and the image make each head unique. */
static bool submit_with_head(struct ledger_write *w, const struct ledger_content *c, struct mail_task *t,
                             struct mail_error *e)
{
	struct ledger_storage *s = &w->next;
	const uint64_t head[] = { LEDGER_FORMAT,  s->first,  s->end,      s->bytes, s->snapshot_bytes,
		                  ledger_today(), c->number, c->last_tag, s->image };

	for (size_t i = 0; i < sizeof(head) / sizeof(head[0]); i++)
		buffer_add_varint(&s->head, head[i]);
	add_ledger_change(w, ledger_head_name(&w->arena, s->viewer), buffer_bytes(&s->head), true);
	return submit_ledger_changes(t, s->mailbox, w->changes, w->count, e);
}

static struct ledger_write begin_ledger_write(const struct ledger_storage *s)
{
	struct ledger_write w = { .next = *s };

	w.next.head = (struct buffer){ 0 };
	return w;
}

/* Free W. If it IS_STORED, S becomes what it has written. */
static void end_ledger_write(struct ledger_write *w, struct ledger_storage *s, bool is_stored)
{
	buffer_fini(is_stored ? &s->head : &w->next.head);
	if (is_stored)
		*s = w->next;
	buffer_fini(&w->log);
	arena_fini(&w->arena);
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
	return submit_with_head(w, c, t, e);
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
		s->image = s->imaged_bytes = 0;
	} else {
		s->bytes += w->log.n;
		absorb_pieces(w, v);
	}
	s->defers_image &= s->bytes / MAX_TAIL_BYTES == (s->bytes - c->pending.n) / MAX_TAIL_BYTES;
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

static bool save_ledger_log(struct ledger_content *c, struct ledger_storage *s, bool is_snapshot, struct mail_task *t,
                            struct mail_error *e)
{
	struct ledger_write w;
	struct store_view *v;
	struct fault why;
	bool ok;

	v = mail_view(&t->user, &why);
	if (v == NULL)
		return mail_fail_with(e, &why);
	if (!ledger_has_room(s, is_snapshot ? estimate_snapshot(c, s) : s->bytes + c->pending.n, v,
	                     t->user.server->cfg)) {
		store_view_close(&v);
		return true;
	}
	w = begin_ledger_write(s);
	plan_ledger_write(&w, c, v, is_snapshot);
	store_view_close(&v);
	ok = ledger_is_intact(&c->l, e) && write_ledger_pieces(&w, c, t, e);
	if (ok)
		buffer_fini(&c->pending);
	if (ok && is_snapshot)
		adopt_snapshot(c, buffer_bytes(&w.log));
	end_ledger_write(&w, s, ok);
	return ok || e->code == MAIL_NO_SPACE;
}

/* ---- saving the image ---- */

/* What a tail changes has to stay in memory, so a very small cache shortens it. */
static bool needs_image(const struct ledger_content *c, const struct ledger_storage *s, const struct config *cfg)
{
	const uint64_t tail = s->bytes + c->pending.n - s->imaged_bytes;

	return !s->defers_image && (tail > (s->is_just_loaded ? MAX_RELOADED_TAIL_BYTES : MAX_TAIL_BYTES) ||
	                            tail > config_number(cfg, "jmap_cache") / 2);
}

/* A guest gets an image while there is room for those of all guests. */
static bool image_has_room(const struct ledger_storage *s, const struct config *cfg)
{
	struct store_view *v;
	struct fault why;
	bool has_room;

	if (s->image != 0 || strcmp(s->viewer, LEDGER_OWNER) == 0)
		return true;
	v = store_set_view(s->stores, &why);
	has_room = v != NULL && count_guest_bytes(v, s->mailbox) * (1 + IMAGE_BYTES_PER_LOG_BYTE) <=
	                                config_number(cfg, "jmap_guest_indexes");
	store_view_close(&v);
	return has_room;
}

/* Add dirty pages to W, from *PAGE of *TABLE on, and advance those. Returns whether all have fitted. */
static bool add_dirty_pages(struct ledger_write *w, const struct ledger_pages *p, uint32_t *table, uint32_t *page)
{
	for (; *table < p->table_count; ++*table, *page = 0) {
		for (const struct ledger_table *t = &p->tables[*table]; *page < t->cap; ++*page) {
			if (t->at[*page] == NULL || !t->at[*page]->is_dirty)
				continue;
			if (w->count == PAGES_PER_ENTRY)
				return false;
			add_ledger_change(w, image_page_name(&w->arena, &w->next, *table, *page),
			                  ledger_page_bytes(t->at[*page]), true);
		}
	}
	return true;
}

/* An image that is made from the log may replace a larger one, if an earlier release has written a snapshot since. */
static void remove_surplus_pages(struct ledger_write *w, const struct ledger_content *c)
{
	const struct ledger_pages *p = &c->l.pages;
	struct fault why;
	struct store_view *v = store_set_view(w->next.stores, &why);

	for (uint32_t table = 0; v != NULL && table < LEDGER_ITEMS + c->type_count; table++) {
		for (uint32_t page = table < p->table_count ? p->tables[table].count : 0;; page++) {
			const struct bytes name = image_page_name(&w->arena, &w->next, table, page);
			struct bytes data;

			if (w->count == MAX_REMOVED_PAGES ||
			    read_ledger_attribute(v, w->next.mailbox, name, &data) != STORE_OK)
				break;
			add_ledger_change(w, name, BYTES_NONE, false);
		}
	}
	store_view_close(&v);
}

/* Each entry names a new image, and only the last has a root to match. So an interrupted image is never loaded. */
static bool write_image_pages(const struct ledger_content *c, struct ledger_storage *s, struct bytes root,
                              struct mail_task *t, struct mail_error *e)
{
	uint32_t table = 0, page = 0;
	bool ok = true;

	for (bool is_last = false; ok && !is_last;) {
		const uint64_t unique[] = { clock_mono_ns(), s->image };
		struct ledger_write w = begin_ledger_write(s);

		is_last = add_dirty_pages(&w, &c->l.pages, &table, &page);
		w.next.image = map_hash(bytes_make(unique, sizeof(unique))) | 1;
		w.next.imaged_bytes = is_last ? s->bytes : 0;
		if (is_last && s->imaged_bytes == 0)
			remove_surplus_pages(&w, c);
		if (is_last) {
			buffer_add_varint(&w.log, w.next.image);
			buffer_add_varint(&w.log, w.next.imaged_bytes);
			buffer_add(&w.log, root);
			add_ledger_change(&w, image_root_name(&w.arena, s), buffer_bytes(&w.log), true);
		}
		ok = submit_with_head(&w, c, t, e);
		end_ledger_write(&w, s, ok);
	}
	return ok;
}

static bool save_ledger_image(struct ledger_content *c, struct ledger_storage *s, struct mail_task *t,
                              struct mail_error *e)
{
	struct ledger_pages *p = &c->l.pages;
	const bool is_first = s->imaged_bytes == 0;
	struct buffer root = { 0 };

	s->defers_image = !image_has_room(s, t->user.server->cfg);
	if (s->defers_image)
		return true;
	ledger_make_image(c, ledger_folder_of(&c->l, s->mailbox), &root);
	s->defers_image = !ledger_is_intact(&c->l, e) || !write_image_pages(c, s, buffer_bytes(&root), t, e);
	buffer_fini(&root);
	if (s->defers_image)
		return e->code == MAIL_NO_SPACE;
	p->read = read_image_page;
	p->arg = s;
	ledger_pages_stored(p);
	/* Few of these pages will be used. */
	if (is_first && p->bytes > LARGE_LEDGER_BYTES) {
		ledger_drop_pages(p);
		(void)malloc_trim(0);
	}
	return true;
}

bool ledger_save(struct ledger_content *c, struct ledger_storage *s, bool may_compact, struct mail_task *t,
                 struct mail_error *e)
{
	const struct config *cfg = t->user.server->cfg;
	const bool is_snapshot = may_compact && !s->is_new && needs_snapshot(c, s);
	bool ok = ledger_is_intact(&c->l, e);

	if (ok && (is_snapshot || needs_saving(c, s) || (may_compact && c->pending.n > 0 && needs_image(c, s, cfg))))
		ok = save_ledger_log(c, s, is_snapshot, t, e);
	if (ok && may_compact && c->pending.n == 0 && needs_image(c, s, cfg) && !needs_snapshot(c, s))
		ok = save_ledger_image(c, s, t, e);
	s->is_just_loaded = false;
	return ok;
}
