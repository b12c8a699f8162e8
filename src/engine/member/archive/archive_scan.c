/* archive_scan.c - finds the old messages of each mailbox, and groups them into objects in the order of their UIDs.
 *
 * A mailbox gets a little more old mail each day. Its last group therefore absorbs the preceding objects while they are
 * not much larger, so the number of small objects grows only with the logarithm of the time. */
#include <string.h>

#include "archive_round.h"
#include "clock.h"
#include "mailbox_type.h"
#include "map.h"
#include "mime.h"
#include "names.h"
#include "store_view.h"
#include "view_others.h"

#define SCAN_STEP 5000        /* messages in one view */
#define SCAN_MESSAGE_BYTES 64 /* what each counts towards compact_rate */
#define SMALL_GROUP_BYTES (1u << 20)
#define TINY_OBJECT_BYTES (256u << 10) /* is absorbed by a group of any size */
#define TAIL_OBJECTS 16

struct mailbox_scan {
	struct archive_round *round;
	struct store *store;
	int64_t due, overdue; /* a small group waits until one of its messages is overdue */
	mailbox_id_t mailbox;
	uint32_t uid; /* the next one; 0: the mailbox has ended */
	size_t seen;  /* messages and mailboxes since the last pause */

	struct buffer group; /* struct archived_body each */
	struct map grouped;
	uint64_t bytes;
	bool is_overdue, replaces;

	/* The mailbox's latest objects, and the bytes of its messages in them. */
	struct tail_object {
		lsn_t number;
		uint64_t bytes;
	} tail[TAIL_OBJECTS];
	size_t tail_count;
};

static size_t group_count(const struct mailbox_scan *s)
{
	return s->group.n / sizeof(struct archived_body);
}

static bool is_group_full(const struct mailbox_scan *s)
{
	return s->bytes >= OBJECT_MAIL_BYTES || group_count(s) >= OBJECT_MESSAGES;
}

static void clear_group(struct mailbox_scan *s)
{
	buffer_fini(&s->group);
	map_fini(&s->grouped);
	s->bytes = s->tail_count = 0;
	s->is_overdue = s->replaces = false;
}

static void note_tail_object(struct mailbox_scan *s, lsn_t number, uint32_t size)
{
	for (size_t i = s->tail_count; i-- > 0;) {
		if (s->tail[i].number == number) {
			s->tail[i].bytes += size;
			return;
		}
	}
	if (s->tail_count == TAIL_OBJECTS)
		memmove(s->tail, s->tail + 1, --s->tail_count * sizeof(s->tail[0]));
	s->tail[s->tail_count++] = (struct tail_object){ number, size };
}

/* Listing and sorting would have to read the message otherwise. */
static bool has_complete_summary(struct store_view *v, const struct message *m)
{
	struct bytes structure, text;
	int64_t sent;

	return store_view_summary(v, m, &structure, NULL) == STORE_OK && mime_blob_header(structure, &text, &sent) &&
	       mime_blob_preview(structure, &text);
}

static void scan_message(struct mailbox_scan *s, struct store_view *v, const struct message *m, struct arena *arena)
{
	const int64_t arrival = m->savedate != 0 && m->savedate < m->internaldate ? m->savedate : m->internaldate;
	struct body_location l = { 0 };

	if (arrival > s->due || m->size == 0)
		return;
	if (store_locate_body(s->store, m->body, true, arena, &l) && l.copy == 0) {
		note_tail_object(s, l.record.number, m->size);
	} else if (has_complete_summary(v, m) && map_put_u64(&s->grouped, m->body, s) == NULL) {
		buffer_add(&s->group,
		           bytes_make(&(struct archived_body){ .body = m->body }, sizeof(struct archived_body)));
		s->bytes += m->size;
		s->is_overdue = s->is_overdue || arrival <= s->overdue;
		s->replaces = s->replaces || l.copy != 0;
	}
}

static bool is_archivable(struct store_view *v, mailbox_id_t id)
{
	struct mailbox m;

	return store_view_mailbox_by_id(v, id, &m, NULL) == STORE_OK && mailbox_is_mail(m.acl) &&
	       !names_is_moving(m.name) && !names_is_deleted(m.name, NULL, NULL) &&
	       !bytes_equal_str(m.name, OUTBOX_NAME);
}

/* Continue with the mailbox, or begin the next one, until the group is full or the step has ended. */
static bool scan_some_messages(struct mailbox_scan *s)
{
	struct store_view *v = store_view_open(s->store, s->round->why);
	struct arena arena = { 0 };
	struct view_messages it;
	struct message m;

	if (v == NULL)
		return false;
	if (s->uid == 0) {
		s->mailbox = store_view_next_mailbox(v, s->mailbox);
		s->uid = s->mailbox != 0 && is_archivable(v, s->mailbox);
		s->seen++;
	}
	store_view_messages(v, s->mailbox, s->uid, &it);
	for (; s->uid != 0 && s->seen < SCAN_STEP && !is_group_full(s); s->seen++) {
		s->uid = view_messages_next(&it, &m) ? m.uid + 1 : 0;
		if (s->uid != 0)
			scan_message(s, v, &m, &arena);
	}
	view_messages_end(&it);
	store_view_close(&v);
	arena_fini(&arena);
	return true;
}

/* Put the object's bodies in front of the group. False: it is too large or too young. One with other mailboxes' mail is
 * skipped. */
static bool absorb_object(struct mailbox_scan *s, const struct tail_object *o, struct arena *arena)
{
	struct buffer joined = { 0 };
	struct archived_body *bodies;
	struct archive_record r;
	size_t count;

	if (store_archived(s->store, o->number, &r, NULL) != STORE_OK || o->bytes < r.live_bytes ||
	    round_is_damaged(s->round, o->number))
		return true;
	if (round_is_young(s->round, &r) || (r.live_bytes > 2 * s->bytes && r.live_bytes > TINY_OBJECT_BYTES) ||
	    r.live_bytes + s->bytes > OBJECT_MAIL_BYTES ||
	    !store_archived_bodies(s->store, o->number, arena, &bodies, &count, NULL) ||
	    count + group_count(s) > OBJECT_MESSAGES)
		return false;
	buffer_add(&joined, bytes_make(bodies, count * sizeof(*bodies)));
	buffer_add(&joined, buffer_bytes(&s->group));
	buffer_fini(&s->group);
	s->group = joined;
	s->bytes += r.live_bytes;
	s->replaces = true;
	return true;
}

static bool end_group(struct mailbox_scan *s)
{
	struct arena arena = { 0 };
	bool ok = true;

	if (s->is_overdue || s->bytes >= SMALL_GROUP_BYTES || is_group_full(s)) {
		while (s->tail_count > 0 && absorb_object(s, &s->tail[s->tail_count - 1], &arena))
			s->tail_count--;
		ok = round_upload(s->round, (const void *)s->group.p, group_count(s), s->replaces);
	}
	clear_group(s);
	arena_fini(&arena);
	return ok;
}

bool round_archive_mailboxes(struct archive_round *r)
{
	const int64_t age = (int64_t)config_number(r->archiver->archive->config, "archive_after_s");
	struct mailbox_scan s = { .round = r, .store = r->archiver->store, .due = clock_wall_s() - age };
	bool ok;

	s.overdue = r->plan->is_thorough ? s.due : s.due - age / 4;
	do {
		ok = scan_some_messages(&s) && ((s.uid != 0 && !is_group_full(&s)) || end_group(&s));
		if (ok && s.seen >= SCAN_STEP) {
			ok = round_pause(r, s.seen * SCAN_MESSAGE_BYTES);
			s.seen = 0;
		}
	} while (ok && s.mailbox != 0);
	clear_group(&s);
	return ok;
}
