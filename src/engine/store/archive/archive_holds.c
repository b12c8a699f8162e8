/* archive_holds.c - a hold is an empty object "holds/SERVER/BACKUP.TIME", with hashes in place of both names. */
#include "archive.h"
#include "arena_grow.h"
#include "object_store.h"

struct hold_list {
	struct arena arena;
	struct listed_hold {
		const char *name;
		int64_t time;
	} * at;
	size_t count, capacity;
};

static void add_listed_hold(void *arg, const struct object_info *info)
{
	struct hold_list *l = arg;
	const struct bytes name = bytes_of(info->name);
	uint64_t time;

	if (!bytes_to_u64(bytes_from(name, bytes_rfind(name, '.') + 1), INT64_MAX, &time))
		return;
	l->at = arena_grow(&l->arena, l->at, l->count, &l->capacity, sizeof(*l->at));
	l->at[l->count++] = (struct listed_hold){ arena_str(&l->arena, name), (int64_t)time };
}

/* A LIST adds to L. */
static bool send_hold_request(struct archive *a, enum object_method method, const char *name, struct hold_list *l,
                              struct fault *why)
{
	struct object_request r = { .method = method, .name = name, .on_object = add_listed_hold, .arg = l };

	if (object_store_send(a->objects, &r) != OBJECT_OK)
		*why = r.why;
	return r.result == OBJECT_OK;
}

static const char *holds_of_server(struct arena *arena, const char *server)
{
	return arena_printf(arena, ARCHIVE_HOLDS "%016llx/", (unsigned long long)entry_hash(bytes_of(server)));
}

/* Another cluster's backups may have the same name, and need an earlier time. */
static bool delete_earlier_hold(struct archive *a, const char *name, struct fault *why)
{
	const enum storage_right right = storage_owner_check(a->objects, a->standing, why);

	return right == STORAGE_OWNED ? send_hold_request(a, OBJECT_DELETE, name, NULL, why) : right != STORAGE_UNKNOWN;
}

/* The list is read first, so that two concurrent calls do not remove each other's hold. */
bool archive_hold(struct archive *a, const char *server, const char *backup, int64_t time, struct fault *why)
{
	struct hold_list l = { 0 };
	const char *prefix = arena_printf(&l.arena, "%s%016llx.", holds_of_server(&l.arena, server),
	                                  (unsigned long long)entry_hash(bytes_of(backup)));
	const char *name = arena_printf(&l.arena, "%s%lld", prefix, (long long)time);
	bool ok = send_hold_request(a, OBJECT_LIST, prefix, &l, why) &&
	          (time == 0 || send_hold_request(a, OBJECT_PUT, name, NULL, why));

	for (size_t i = 0; ok && i < l.count; i++)
		ok = l.at[i].time == time || delete_earlier_hold(a, l.at[i].name, why);
	arena_fini(&l.arena);
	return ok;
}

bool archive_oldest_hold(struct archive *a, const char *server, int64_t *time_r, struct fault *why)
{
	struct hold_list l = { 0 };
	const bool ok = send_hold_request(a, OBJECT_LIST, holds_of_server(&l.arena, server), &l, why);

	*time_r = INT64_MAX;
	for (size_t i = 0; i < l.count; i++)
		*time_r = l.at[i].time < *time_r ? l.at[i].time : *time_r;
	arena_fini(&l.arena);
	return ok;
}

bool archive_drop_holds(struct archive *a, int64_t time, size_t *count_r, struct fault *why)
{
	struct hold_list l = { 0 };
	bool ok = storage_owner_check(a->objects, a->standing, why) == STORAGE_OWNED &&
	          send_hold_request(a, OBJECT_LIST, ARCHIVE_HOLDS, &l, why);

	*count_r = 0;
	for (size_t i = 0; ok && i < l.count; i++) {
		if (l.at[i].time < time && (ok = send_hold_request(a, OBJECT_DELETE, l.at[i].name, NULL, why)))
			++*count_r;
	}
	arena_fini(&l.arena);
	return ok;
}
