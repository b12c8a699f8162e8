/* archive_repair.c - finds an intact copy of an object that this member's archive lacks: for the keeper, which stores
 * it, and for readers, which cannot wait until the keeper has come to it. */
#include "archive_read.h"
#include "archive_verify.h"
#include "archiver_private.h"
#include "log.h"
#include "repository.h"

/* archiver_fn. archiver_close() cancels the requests of this store. */
static bool note_backup_store(struct archiver *a, void *store)
{
	a->backup_store = store;
	return true;
}

/* The key backup_url can change with a reload, and repairs are rare, so the store is opened each time. */
static bool fetch_from_backups(struct archiver *a, const struct archive_object *o, struct buffer *to)
{
	const char *url = config_string(a->archive->config, "backup_url");
	struct arena arena = { 0 };
	struct object_request get = { .method = OBJECT_GET, .to = to };
	struct object_store *store;
	bool ok;

	if (url == NULL || (store = object_store_open(url, a->archive->config, "backup_", &get.why)) == NULL)
		return false;
	buffer_clear(to);
	get.name = arena_printf(&arena, REPOSITORY_ARCHIVE "/%s", archive_object_name(o->id).text);
	ok = archiver_call(a, note_backup_store, store) && object_store_send(store, &get) == OBJECT_OK &&
	     entry_hash(buffer_bytes(to)) == o->hash;
	(void)archiver_call(a, note_backup_store, NULL);
	object_store_close(&store);
	arena_fini(&arena);
	return ok;
}

/* Returns the name of the source; NULL: none has it. */
static const char *find_intact_copy(struct archiver *a, const struct archive_object *o, struct buffer *to)
{
	if (archive_cached_copy(a->archive, o, to))
		return "cache";
	if (archive_fetch(a, o, FETCH_FOR_KEEPER, to))
		return "member";
	return fetch_from_backups(a, o, to) ? "backup" : NULL;
}

/* The copy is read back, because this member is about to rely on it. */
enum archive_verdict archive_repair(struct archiver *a, const struct archive_object *o,
                                    const struct archived_body *bodies, size_t count, struct fault *why)
{
	const struct archive_name name = archive_object_name(o->id);
	struct buffer copy = { 0 };
	const char *source = find_intact_copy(a, o, &copy);
	struct object_request put = archive_object_put(a->archive, &name, buffer_bytes(&copy));
	const bool is_stored = source != NULL && object_store_send(a->archive->objects, &put) == OBJECT_OK;

	buffer_fini(&copy);
	if (source == NULL)
		return ARCHIVE_BROKEN;
	if (!is_stored) {
		*why = put.why;
		return ARCHIVE_UNREACHABLE;
	}
	log_event(LOG_INFO, "archive.object.copied", LOG_STR("name", name.text), LOG_U64("size", o->size),
	          LOG_STR("from", source));
	return archive_verify(a->archive, o, bodies, count, why);
}

/* The copy goes only to the cache, so this also works while the member's own disk is full or missing. */
bool archive_borrow_run(struct archiver *a, struct fault *why)
{
	struct archive_object o;
	struct buffer copy = { 0 };

	if (!archive_next_wanted(a->archive, a->store, &o))
		return true;
	if (!archive_fetch(a, &o, FETCH_FOR_READER, &copy))
		buffer_fini(&copy);
	archive_provide(a->archive, &o, copy);
	return true;
}
