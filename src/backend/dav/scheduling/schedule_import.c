/* schedule_import.c - the schedule tags of imported meetings. A meeting under the user's address at another provider
 * gets none, so it is plain data that they can change freely. */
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
	return scheduler_tag(s);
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
