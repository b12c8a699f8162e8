/* schedule_import.c - the schedule tags of imported meetings. A meeting under the user's address at another provider
 * gets none, so it is plain data that they can change freely.
 *
 * A meeting is *dormant* until this site sends or receives a message about it. Its text cannot show that, because files
 * bring a SCHEDULE-STATUS from elsewhere. So its tag is a stamp and a dash, which earlier releases read as a tag
 * without an organizer's id. */
#include "schedule_import.h"

#include "scheduler.h"

struct scheduler *schedule_import_begin(struct backend *b, struct mail_task *t, struct bytes root)
{
	struct scheduler *s = arena_alloc(&t->arena, sizeof(*s));

	scheduler_init(s, b, t, root);
	return s;
}

struct bytes schedule_import_tag(struct scheduler *s, const struct vcomponent *calendar, const struct resource *old)
{
	struct bytes *own;

	if (schedule_own_addresses(s, calendar, s->arena, &own) == 0)
		return BYTES_NONE;
	scheduler_follow(s, old);
	return schedule_quiet_tag(s, old);
}

/* That tag is the import's `request` in 16 hexadecimal digits. A MOVE or an undeletion keeps the tag but not the
 * `request`, so the two are compared only if the tag could also be a decimal stamp. */
bool schedule_has_import_tag(const struct resource *r)
{
	uint8_t request[8];
	uint64_t stamp;

	return bytes_read_hex(r->schedule_tag, request, sizeof(request)) &&
	       (!bytes_to_u64(r->schedule_tag, UINT64_MAX, &stamp) ||
	        bytes_read_be(bytes_make(request, sizeof(request))) == r->request);
}

bool schedule_is_dormant(const struct resource *r)
{
	return r == NULL || r->schedule_tag.n == 0 || bytes_find(r->schedule_tag, '-') == r->schedule_tag.n - 1 ||
	       schedule_has_import_tag(r);
}

struct bytes schedule_quiet_tag(const struct scheduler *s, const struct resource *old)
{
	return schedule_is_dormant(old) ? bytes_of(arena_printf(s->arena, "%lld-", (long long)s->itip.stamp))
	                                : scheduler_tag(s);
}

/* A full disk must not prevent the deletion. */
void schedule_note_announced_deletion(struct scheduler *s, const struct resource *r)
{
	struct schedule_history h;
	struct mail_error e;

	if (!schedule_history_load(s, r->facts.uid, r->schedule_tag, &h, &e))
		return;
	itip_history_add(&h.entries, (struct itip_entry){ ITIP_DELETED, ITIP_MASTER, 0, s->itip.stamp }, s->arena);
	(void)schedule_history_save(s, &h, &e);
}

bool schedule_was_deletion_announced(struct scheduler *s, const struct resource *r)
{
	struct schedule_history h;
	struct mail_error e;

	return schedule_history_load(s, r->facts.uid, r->schedule_tag, &h, &e) && h.entries.count > 0;
}
