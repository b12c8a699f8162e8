/* repository.c - the label, and reading and writing single objects. */
#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "arena_grow.h"
#include "clock.h"
#include "compression.h"
#include "cursor.h"
#include "file.h"
#include "keyring.h"
#include "order.h"
#include "repository_private.h"

#define REPOSITORY_FORMAT 1
#define DELETED_TOGETHER 1000

uint64_t point_number(const json_t *record, const char *field)
{
	return (uint64_t)json_integer_value(json_object_get(record, field));
}

void point_set_number(json_t *record, const char *field, uint64_t number)
{
	(void)json_object_set_new(record, field, json_integer((json_int_t)number));
}

bool repository_send(struct object_store *s, struct object_request *request, struct fault *why)
{
	if (object_store_send(s, request) != OBJECT_OK)
		*why = request->why;
	return request->result == OBJECT_OK;
}

bool repository_put(struct repository *r, const char *name, struct bytes content, uint64_t *size_r, struct fault *why)
{
	struct object_request put = { .method = OBJECT_PUT, .name = name };
	struct buffer plain = { 0 }, sealed = { 0 };
	bool ok;

	/* Daemons that create a repository concurrently must agree on its label. */
	put.keeps_existing = r->id == NULL;
	buffer_add_u64le(&plain, content.n);
	if (bytes_starts(bytes_of(name), BYTES_LIT(REPOSITORY_CHUNKS)))
		ok = blocks_compress(r, name, content, &plain, why);
	else
		ok = compress_frame(&plain, content, REPOSITORY_ZSTD_LEVEL) ||
		     fault_set(why, FAULT_OPERATOR, "%s cannot be compressed", name);
	keyring_seal(r->keys, name, buffer_bytes(&plain), &sealed);
	buffer_fini(&plain);
	put.content = buffer_bytes(&sealed);
	ok = ok && repository_send(r->objects, &put, why);
	if (put.is_full)
		r->is_full = true;
	*size_r = sealed.n;
	buffer_fini(&sealed);
	return ok;
}

bool repository_write(struct repository *r, const char *name, struct bytes content, struct fault *why)
{
	uint64_t size;
	const bool ok = repository_put(r, name, content, &size, why);

	r->uploaded += size;
	return ok;
}

/* *RESULT_R is that of the request, so it is OK for a damaged object. */
static bool fetch_stored_object(struct repository *r, const char *name, struct buffer *to, enum object_result *result_r,
                                struct fault *why)
{
	struct buffer plain = { 0 }, sealed = { 0 };
	struct object_request get = { .method = OBJECT_GET, .name = name, .to = &sealed };
	bool ok = repository_send(r->objects, &get, why) &&
	          (keyring_unseal(r->keys, name, buffer_bytes(&sealed), &plain, why) ||
	           fault_context(why, "%s", r->url));
	struct cursor c = cursor_of(buffer_bytes(&plain));
	uint64_t size;

	if (ok && !(cursor_u64le(&c, &size) && size <= OBJECT_SIZE_MAX &&
	            decompress_frames(bytes_from(buffer_bytes(&plain), sizeof(size)), size, to)))
		ok = fault_set(why, FAULT_OPERATOR, "%s/%s is malformed", r->url, name);
	*result_r = get.result;
	buffer_fini(&plain);
	buffer_fini(&sealed);
	return ok;
}

static void classify_failed_read(enum object_result result, struct fault *why)
{
	why->kind = result == OBJECT_FAILED ? FAULT_TRANSIENT : FAULT_OPERATOR;
}

bool repository_read(struct repository *r, const char *name, struct buffer *to, struct fault *why)
{
	enum object_result result;
	const bool ok = fetch_stored_object(r, name, to, &result, why);

	if (!ok)
		classify_failed_read(result, why);
	return ok;
}

bool repository_write_json(struct repository *r, const char *name, const json_t *value, struct fault *why)
{
	char *text = json_dumps(value, JSON_COMPACT);
	const bool ok = text != NULL ? repository_write(r, name, bytes_of(text), why)
	                             : fault_set(why, FAULT_OPERATOR, "%s cannot be encoded", name);

	free(text);
	return ok;
}

static json_t *fetch_stored_json(struct repository *r, const char *name, enum object_result *result_r,
                                 struct fault *why)
{
	struct buffer text = { 0 };
	json_t *value = NULL;

	if (fetch_stored_object(r, name, &text, result_r, why) &&
	    (value = json_loadb((const char *)text.p, text.n, 0, NULL)) == NULL)
		(void)fault_set(why, FAULT_OPERATOR, "%s/%s is malformed", r->url, name);
	buffer_fini(&text);
	return value;
}

json_t *repository_read_json(struct repository *r, const char *name, struct fault *why)
{
	enum object_result result;
	json_t *value = fetch_stored_json(r, name, &result, why);

	if (value == NULL)
		classify_failed_read(result, why);
	return value;
}

static void release_kept_json(void *value)
{
	json_decref(value);
}

json_t *repository_keep(struct repository *r, json_t *value)
{
	arena_on_free(&r->arena, release_kept_json, value);
	return value;
}

bool repository_delete(struct repository *r, const char *name, struct fault *why)
{
	return repository_send(r->objects, &(struct object_request){ .method = OBJECT_DELETE, .name = name }, why);
}

bool repository_delete_all(struct repository *r, const char *const *names, size_t count, struct fault *why)
{
	struct object_request *batch = must_calloc(DELETED_TOGETHER, sizeof(*batch));
	bool ok = true;

	for (size_t at = 0, n; ok && at < count; at += n) {
		for (n = 0; n < DELETED_TOGETHER && at + n < count; n++)
			batch[n] = (struct object_request){ .method = OBJECT_DELETE, .name = names[at + n] };
		ok = object_store_send_all(r->objects, batch, n);
		for (size_t i = n; i-- > 0;) {
			if (batch[i].result != OBJECT_OK)
				*why = batch[i].why;
		}
	}
	free(batch);
	return ok;
}

const char *repository_name(const char *name, struct arena *a)
{
	char *text = arena_str(a, bytes_of(name));

	for (char *c = text; *c != '\0'; c++)
		*c = isalnum((unsigned char)*c) || *c == '-' || (*c == '.' && c > text) ? (char)ascii_lower((uint8_t)*c)
		                                                                        : '_';
	return text[0] != '\0' ? text : "_";
}

const char *repository_key(struct repository *r)
{
	return arena_printf(&r->arena, "%016llx", (unsigned long long)keyring_newest(r->keys));
}

struct growing_listing {
	struct repository_listing listing;
	struct arena *arena;
	size_t capacity;
};

static void add_to_listing(void *arg, const struct object_info *info)
{
	struct growing_listing *g = arg;
	struct repository_listing *l = &g->listing;

	l->at = arena_grow(g->arena, l->at, l->count, &g->capacity, sizeof(*l->at));
	l->at[l->count] = *info;
	l->at[l->count++].name = arena_str(g->arena, bytes_of(info->name));
}

static_assert(offsetof(struct object_info, name) == 0, "for order_string()");

bool repository_list(struct repository *r, const char *prefix, struct repository_listing *l_r, struct fault *why)
{
	struct growing_listing g = { .arena = &r->arena };
	struct object_request list = { .method = OBJECT_LIST, .name = prefix, .on_object = add_to_listing, .arg = &g };
	const bool ok = repository_send(r->objects, &list, why);

	*l_r = g.listing;
	order_sort(l_r->at, l_r->count, sizeof(*l_r->at), order_string);
	return ok;
}

const struct object_info *repository_listed(const struct repository_listing *l, const char *name)
{
	const struct object_info wanted = { .name = name };

	return l->count > 0 ? bsearch(&wanted, l->at, l->count, sizeof(*l->at), order_string) : NULL;
}

static bool has_other_copies(const struct repository *r)
{
	return config_words(r->config, "backup_holders").n > 0;
}

/* The id shows whether several hosts see the same directory. Copies that begin concurrently get the same. */
static bool write_repository_label(struct repository *r, const char *site, struct fault *why)
{
	const char *id = object_store_is_bucket(r->objects) ? r->url
	                 : has_other_copies(r)              ? site
	                                       : arena_printf(&r->arena, "%lld", (long long)clock_wall_us());
	json_t *label = json_pack("{s:i, s:s, s:s, s:s}", "format", REPOSITORY_FORMAT, "site", site, "id",
	                          r->id != NULL ? r->id : id, "key", repository_key(r));

	return repository_write_json(r, REPOSITORY_LABEL, repository_keep(r, label), why);
}

static bool report_lost_repository(const struct repository *r, struct fault *why)
{
	return fault_set(why, FAULT_OPERATOR,
	                 "%s lacks the cluster's latest backups; %s, or start again with `roost backup --init`", r->url,
	                 object_store_is_bucket(r->objects) ? "check the bucket"
	                 : has_other_copies(r)              ? "start another of backup_holders, which has them"
	                                                    : "mount the same directory on all hosts");
}

bool repository_check_present(struct repository *r, struct fault *why)
{
	struct object_request head = { .method = OBJECT_HEAD, .name = REPOSITORY_LABEL };

	if (repository_send(r->objects, &head, why))
		return true;
	return head.result == OBJECT_MISSING ? report_lost_repository(r, why) : false;
}

bool repository_has_label(struct repository *r)
{
	return repository_check_present(r, &(struct fault){ 0 });
}

/* Points name their site too, so a lost label neither prevents a restore nor admits another cluster. */
static bool replace_missing_label(struct repository *r, const char *site, struct fault *why)
{
	struct backup_points all;

	if (!repository_points(r, NULL, &all, why) ||
	    (all.count > 0 && !repository_load(r, &all.at[all.count - 1], why)))
		return false;
	if (all.count == 0 && r->id != NULL)
		return report_lost_repository(r, why);
	r->site = all.count > 0 ? json_get_text(all.at[all.count - 1].record, "site") : site;
	if (r->site == NULL)
		return fault_set(why, FAULT_CLIENT, "%s contains no backup", r->url);
	return site == NULL || write_repository_label(r, r->site, why);
}

/* The id of R is the expected one, or NULL. */
static bool check_repository_label(struct repository *r, const char *site, struct fault *why)
{
	enum object_result result;
	const json_t *label = repository_keep(r, fetch_stored_json(r, REPOSITORY_LABEL, &result, why));

	if (label == NULL && result == OBJECT_OK) {
		(void)repository_check_present(r, why); /* which recognizes a web server that is not S3 */
	} else if (result == OBJECT_MISSING) {
		if (!replace_missing_label(r, site, why))
			return false;
		if (site == NULL)
			return true;
		label = repository_keep(r, repository_read_json(r, REPOSITORY_LABEL, why));
	}
	if (label == NULL)
		return false;
	if (point_number(label, "format") != REPOSITORY_FORMAT)
		return fault_set(why, FAULT_OPERATOR, "%s was written by a newer version of Roost", r->url);
	r->site = json_get_text(label, "site");
	if (site != NULL && strcmp(site, r->site) != 0)
		return fault_set(why, FAULT_OPERATOR,
		                 "%s has the backups of another cluster; give each cluster its own backup_url", r->url);
	if (r->id == NULL)
		r->id = json_get_text(label, "id");
	/* A copy that was away during `roost backup --init` is merged with the new one. */
	if (strcmp(r->id, json_get_text(label, "id")) != 0 &&
	    !(has_other_copies(r) ? site == NULL || write_repository_label(r, site, why)
	                          : report_lost_repository(r, why)))
		return false;
	r->has_older_key = strcmp(json_get_text(label, "key"), repository_key(r)) != 0;
	return true;
}

bool repository_rekey_label(struct repository *r, struct fault *why)
{
	return !r->has_older_key || write_repository_label(r, r->site, why);
}

bool repository_connect(struct repository *r, const struct config *c, struct fault *why)
{
	const char *key_file = config_string(c, "archive_key_file");
	struct fault cause;

	*r = (struct repository){ .config = c, .url = config_string(c, "backup_url") };
	if (r->url == NULL && has_other_copies(r))
		return fault_set(why, FAULT_OPERATOR,
		                 "this host has no copy of the backups, and no member in backup_holders is available");
	if (r->url == NULL)
		return config_string(c, "backup_member") != NULL
		               ? fault_set(
					 why, FAULT_OPERATOR,
					 "only the host of %s has backup_url, so that member must be up and in sync, and restores run there",
					 config_string(c, "backup_member"))
		               : config_fault(c, "backup_url", why, "is not set");
	if (key_file == NULL)
		return config_fault(c, "archive_key_file", why, "is not set, but backups at backup_url are encrypted");
	if ((r->objects = object_store_open(r->url, c, "backup_", &cause)) == NULL)
		return config_fault(c, "backup_url", why, "%s", cause.what);
	object_store_be_patient(r->objects);
	return (r->keys = keyring_open(key_file, false, why)) != NULL;
}

bool repository_open_known(struct repository *r, const struct config *c, const char *site, const char *known,
                           struct fault *why)
{
	if (!repository_connect(r, c, why))
		return false;
	r->id = known[0] != '\0' ? arena_str(&r->arena, bytes_of(known)) : NULL;
	return check_repository_label(r, site, why);
}

bool repository_open(struct repository *r, const struct config *c, struct fault *why)
{
	return repository_open_known(r, c, NULL, "", why);
}

void repository_close(struct repository *r)
{
	keyring_close(&r->keys);
	object_store_close(&r->objects);
	arena_fini(&r->arena);
}

bool repository_is_at(const char *place)
{
	return strstr(place, "://") != NULL || file_exists_in(place, "points");
}
