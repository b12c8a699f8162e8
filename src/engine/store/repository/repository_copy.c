/* repository_copy.c - objects are copied as they are stored. A point is written after all that it needs, and the newest
 * comes first, so a copy that is still being filled has only usable points, and the next run can build on it. */
#include "repository_copy.h"

#include <fcntl.h>
#include <inttypes.h>
#include <string.h>
#include <sys/stat.h>

#include "archive.h"
#include "file.h"
#include "keyring.h"
#include "repository_private.h"

static bool note_source_result(struct repository_copy *c, bool ok)
{
	c->has_source_failed = !ok;
	return ok;
}

bool repository_copy_list(struct repository_copy *c, const char *prefix, struct repository_listing *l_r,
                          struct fault *why)
{
	return note_source_result(c, repository_list(c->from, prefix, l_r, why));
}

/* TO stays empty if the object is missing, as it is after the other copy has pruned it. */
static bool fetch_from_source(struct repository_copy *c, const char *name, struct buffer *to, struct fault *why)
{
	struct object_request get = { .method = OBJECT_GET, .name = name, .to = to };

	return note_source_result(c, repository_send(c->from->objects, &get, why) || get.result == OBJECT_MISSING);
}

static bool store_in_copy(struct repository_copy *c, const char *name, struct bytes content, struct fault *why)
{
	struct object_request put = { .method = OBJECT_PUT, .name = name, .content = content };

	if (!repository_send(c->to->objects, &put, why))
		return false;
	c->to->uploaded += content.n;
	return true;
}

static bool is_sealed_correctly(struct repository *r, const char *name, struct bytes sealed)
{
	struct buffer plain = { 0 };
	const bool ok = keyring_unseal(r->keys, name, sealed, &plain, &(struct fault){ 0 });

	buffer_fini(&plain);
	return ok;
}

static bool is_intact_in(struct repository *r, const char *name)
{
	struct buffer sealed = { 0 };
	struct object_request get = { .method = OBJECT_GET, .name = name, .to = &sealed };
	const bool ok = object_store_send(r->objects, &get) == OBJECT_OK &&
	                is_sealed_correctly(r, name, buffer_bytes(&sealed));

	buffer_fini(&sealed);
	return ok;
}

/* Nothing happens if the other copy is no better. */
static bool replace_if_damaged(struct repository_copy *c, const char *name, struct fault *why)
{
	struct buffer sealed = { 0 };
	bool ok;

	if (is_intact_in(c->to, name))
		return true;
	ok = fetch_from_source(c, name, &sealed, why);
	if (ok && is_sealed_correctly(c->to, name, buffer_bytes(&sealed)) &&
	    (ok = store_in_copy(c, name, buffer_bytes(&sealed), why)))
		c->replaced++;
	buffer_fini(&sealed);
	return ok;
}

/* The time of a point's file can decide which of two clocks was wrong. */
static void keep_stored_time(struct repository *r, const struct object_info *o)
{
	const struct timespec times[2] = { { .tv_nsec = UTIME_OMIT }, { .tv_sec = o->modified } };

	(void)utimensat(AT_FDCWD, arena_printf(&r->arena, "%s/%s", r->url, o->name), times, 0);
}

static bool copy_new_object(struct repository_copy *c, const struct object_info *o, struct fault *why)
{
	struct buffer sealed = { 0 };
	bool ok;

	if (c->reserve > 0 && file_space(c->to->url).available < c->reserve + o->size)
		return fault_set(why, FAULT_OPERATOR,
		                 "the disk of %s is too full, because %" PRIu64 " MiB have to stay free for mail",
		                 c->to->url, c->reserve >> 20);
	ok = fetch_from_source(c, o->name, &sealed, why) &&
	     (sealed.n == 0 || store_in_copy(c, o->name, buffer_bytes(&sealed), why));
	if (ok && o->modified > 0)
		keep_stored_time(c->to, o);
	buffer_fini(&sealed);
	return ok;
}

bool repository_copy_object(struct repository_copy *c, const struct object_info *o,
                            const struct repository_listing *own, struct fault *why)
{
	const struct object_info *present = repository_listed(own, o->name);

	if (present == NULL)
		return copy_new_object(c, o, why);
	return present->size == o->size || replace_if_damaged(c, o->name, why);
}

bool repository_copy_label(struct repository_copy *c, struct fault *why)
{
	return copy_new_object(c, &(struct object_info){ .name = REPOSITORY_LABEL }, why);
}

/* ---- points ---- */

struct folder_pair {
	struct repository_listing theirs, own;
	bool *is_done; /* for each of THEIRS; NULL until they are listed */
};

struct server_copy {
	struct repository_copy *c;
	struct folder_pair points, chunks, archive;
};

static bool list_folder_pair(struct repository_copy *c, const char *prefix, struct folder_pair *f, struct fault *why)
{
	if (!repository_copy_list(c, prefix, &f->theirs, why) || !repository_list(c->to, prefix, &f->own, why))
		return false;
	f->is_done = arena_array(&c->to->arena, f->theirs.count + 1, sizeof(*f->is_done));
	return true;
}

/* O is one of THEIRS, or NULL. */
static bool copy_once(struct repository_copy *c, struct folder_pair *f, const struct object_info *o, struct fault *why)
{
	if (o == NULL || f->is_done[o - f->theirs.at])
		return true;
	f->is_done[o - f->theirs.at] = true;
	return repository_copy_object(c, o, &f->own, why);
}

static bool copy_archived_mail(struct server_copy *s, const json_t *record, struct fault *why)
{
	struct folder_pair *f = &s->archive;
	struct buffer ids = { 0 };
	struct map needed = { 0 };
	bool ok = f->is_done != NULL || list_folder_pair(s->c, REPOSITORY_ARCHIVE "/", f, why);

	if (ok && !chunks_read(s->c->to, json_object_get(record, "archived"), &ids, why))
		ok = why->kind != FAULT_TRANSIENT;
	for (size_t at = 0; at < ids.n; at += sizeof(uint64_t))
		(void)map_put(&needed, bytes_sub(buffer_bytes(&ids), at, sizeof(uint64_t)), s);
	for (size_t i = 0; ok && i < f->theirs.count; i++) {
		const struct object_info *o = &f->theirs.at[i], *own;
		uint8_t id[ARCHIVE_ID_SIZE];
		struct archive_claim claim;

		if (f->is_done[i] || !archive_parse_name(o->name + strlen(REPOSITORY_ARCHIVE "/"), id, &claim) ||
		    map_get(&needed, bytes_make(id, sizeof(uint64_t))) == NULL)
			continue;
		f->is_done[i] = true;
		own = repository_listed(&f->own, o->name);
		ok = (own != NULL && own->size >= o->size) || copy_new_object(s->c, o, why);
	}
	map_fini(&needed);
	buffer_fini(&ids);
	return ok;
}

/* A point that is damaged is copied too, and is recognized as such in both copies. */
static bool copy_point(struct server_copy *s, const struct backup_point *p, struct fault *why)
{
	json_t *record = repository_read_json(s->c->from, p->name, why);
	bool ok = note_source_result(s->c, record != NULL || why->kind != FAULT_TRANSIENT);
	struct map chunks = { 0 };

	point_note_chunks(record, &chunks);
	MAP_EACH (entry, &chunks) {
		ok = ok && copy_once(s->c, &s->chunks,
		                     repository_listed(&s->chunks.theirs, json_get_text(entry.value, "name")), why);
	}
	ok = ok && (!p->has_archive || copy_archived_mail(s, record, why)) &&
	     copy_once(s->c, &s->points, repository_listed(&s->points.theirs, p->name), why);
	map_fini(&chunks);
	json_decref(record);
	return ok;
}

/* ---- marks. They describe one copy, so the other gets only those that are true of it too. ---- */

/* The damaged object that MARK names, or NULL. */
static const char *marked_object(struct repository *r, const struct damage_mark *mark)
{
	struct buffer text = { 0 };
	const char *name = repository_read(r, mark->name, &text, &(struct fault){ 0 })
	                           ? arena_str(&r->arena, buffer_bytes(&text))
	                           : NULL;

	buffer_fini(&text);
	return name;
}

/* Whether the chunk or point NAME is usable in TO. */
static bool is_sound_in_copy(struct server_copy *s, const char *name)
{
	struct map chunks = { 0 };
	json_t *record;
	bool is_sound;

	if (chunk_serial(name) != 0)
		return is_intact_in(s->c->to, name);
	is_sound = (record = repository_read_json(s->c->to, name, &(struct fault){ 0 })) != NULL;
	point_note_chunks(record, &chunks);
	MAP_EACH (entry, &chunks) {
		const char *chunk = json_get_text(entry.value, "name");

		is_sound = is_sound && (repository_listed(&s->chunks.own, chunk) != NULL ||
		                        repository_listed(&s->chunks.theirs, chunk) != NULL);
	}
	map_fini(&chunks);
	json_decref(record);
	return is_sound;
}

static bool settle_marks(struct server_copy *s, const char *server, const struct backup_points *theirs,
                         uint64_t kept_from, struct fault *why)
{
	struct repository_copy *c = s->c;
	struct backup_points own;
	bool ok = repository_points(c->to, server, &own, why);
	const char *name;

	for (size_t i = 0; ok && i < own.mark_count; i++) {
		if ((name = marked_object(c->to, &own.marks[i])) != NULL && chunk_serial(name) != 0)
			ok = replace_if_damaged(c, name, why) && (!c->to->may_delete || !is_intact_in(c->to, name) ||
			                                          repository_delete(c->to, own.marks[i].name, why));
	}
	for (const struct damage_mark *m = theirs->marks; ok && m < theirs->marks + theirs->mark_count; m++) {
		if (m->last >= kept_from && repository_listed(&s->points.own, m->name) == NULL &&
		    (name = marked_object(c->from, m)) != NULL && strchr(name, '/') != NULL &&
		    !is_sound_in_copy(s, name))
			ok = copy_once(c, &s->points, repository_listed(&s->points.theirs, m->name), why);
	}
	return ok;
}

/* The points need only chunks of their own serials and those of the oldest, so the last loop restores any chunk that
 * has disappeared without reading them all. */
bool repository_copy_server(struct repository_copy *c, const char *server, uint64_t kept_from, struct fault *why)
{
	struct arena *a = &c->to->arena;
	struct server_copy s = { .c = c };
	struct backup_points theirs;
	size_t first = 0;
	bool ok = note_source_result(c, repository_points(c->from, server, &theirs, why)) &&
	          list_folder_pair(c, arena_printf(a, POINTS_FOLDER "%s/", server), &s.points, why) &&
	          list_folder_pair(c, arena_printf(a, REPOSITORY_CHUNKS "%s/", server), &s.chunks, why);

	if (!ok)
		return false;
	while (first < theirs.count && theirs.at[first].serial < kept_from)
		first++;
	for (size_t i = theirs.count; ok && i-- > first;) {
		const struct object_info *own = repository_listed(&s.points.own, theirs.at[i].name);

		if (own == NULL || own->size != theirs.at[i].size || i == first || i + 1 == theirs.count)
			ok = copy_point(&s, &theirs.at[i], why);
	}
	for (size_t i = 0; ok && first < theirs.count && i < s.chunks.theirs.count; i++) {
		const uint64_t serial = chunk_serial(s.chunks.theirs.at[i].name);

		if (serial >= theirs.at[first].serial && serial <= theirs.at[theirs.count - 1].serial)
			ok = copy_once(c, &s.chunks, &s.chunks.theirs.at[i], why);
	}
	return ok && settle_marks(&s, server, &theirs, kept_from, why);
}

/* ---- reading back ---- */

/* Archived mail has a format of its own, which only a member of its server can verify. */
static bool is_sealed_by_name(const char *name)
{
	return strchr(name, '/') != NULL && !bytes_starts(bytes_of(name), BYTES_LIT(REPOSITORY_ARCHIVE "/"));
}

bool repository_copy_read_back(struct repository_copy *c, uint64_t bytes, const char **position, struct fault *why)
{
	struct repository_listing l;
	size_t start = 0;

	if (!repository_list(c->to, "", &l, why))
		return false;
	while (start < l.count && strcmp(l.at[start].name, *position) <= 0)
		start++;
	for (size_t i = 0; bytes > 0 && i < l.count; i++) {
		const struct object_info *o = &l.at[(start + i) % l.count];

		if (!is_sealed_by_name(o->name))
			continue;
		if (!replace_if_damaged(c, o->name, why))
			return false;
		*position = o->name;
		bytes -= o->size < bytes ? o->size : bytes;
	}
	return true;
}
