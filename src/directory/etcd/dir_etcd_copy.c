/* dir_etcd_copy.c - the copy of etcd's records from one run to the next. It is not synced: see kv_copy.h. */
#include <stdlib.h>

#include "alloc.h"
#include "cursor.h"
#include "dir_etcd_private.h"
#include "dir_etcd_registry.h"
#include "kv_copy.h"
#include "log.h"
#include "record_store.h"

static char *copy_path(const struct config *c)
{
	return must_printf("%s/directory-copy", config_string(c, "configdirectory"));
}

/* The stored progress begins with the prefix of the keys. False: there is none for this configuration. */
static bool find_progress(const struct config *c, struct kv_txn *t, struct cursor *rest_r)
{
	struct bytes prefix;

	*rest_r = cursor_of(t != NULL ? history_source(t) : BYTES_NONE);
	return cursor_bytes32(rest_r, UINT32_MAX, &prefix) && bytes_equal_str(prefix, config_string(c, "etcd_prefix"));
}

static bool has_progress(const struct config *c, struct kv *kv)
{
	struct kv_txn *t = kv_read(kv, NULL);
	struct cursor rest;
	const bool has = find_progress(c, t, &rest);

	kv_end(&t);
	return has;
}

struct kv *dir_etcd_open_copy(const struct config *c, struct fault *why)
{
	const size_t map_size = (size_t)config_number(c, "index_map_size");
	char *dir = copy_path(c);
	bool is_whole;
	struct kv *kv = record_store_open_copy(dir, map_size, &is_whole, why);

	if (kv != NULL && is_whole && !has_progress(c, kv)) {
		kv_close(&kv);
		kv_copy_discard(dir);
		kv = record_store_open_copy(dir, map_size, &is_whole, why);
	}
	free(dir);
	return kv;
}

bool dir_etcd_save_progress(struct dir_etcd *e, struct fault *why)
{
	struct buffer value = { 0 };
	bool ok;

	if (e->revision > 0) {
		buffer_add_bytes32(&value, e->prefix);
		buffer_add_u64le(&value, (uint64_t)e->revision);
		buffer_add_u64le(&value, e->history.cluster);
		buffer_add_u64le(&value, e->history.term);
		buffer_add_u64le(&value, e->mark.run);
		buffer_add_u64le(&value, dir_etcd_registry_digest());
		buffer_add_u8(&value, e->has_witness_value);
		buffer_add_bytes32(&value, buffer_bytes(&e->witness_key));
		buffer_add_bytes32(&value, buffer_bytes(&e->witness_value));
	}
	ok = dir_mirror_set_source(e->mirror, buffer_bytes(&value), why);
	buffer_fini(&value);
	return ok;
}

void dir_etcd_load_progress(struct dir_etcd *e)
{
	struct kv_txn *t = kv_read(e->copy, NULL);
	struct bytes key, value;
	struct cursor c;
	uint64_t revision;
	uint8_t has_value;

	if (find_progress(e->config, t, &c) && cursor_u64le(&c, &revision) && cursor_u64le(&c, &e->history.cluster) &&
	    cursor_u64le(&c, &e->history.term) && cursor_u64le(&c, &e->mark.run) &&
	    cursor_u64le(&c, &e->registry_digest) && cursor_u8(&c, &has_value) &&
	    cursor_bytes32(&c, UINT32_MAX, &key) && cursor_bytes32(&c, UINT32_MAX, &value)) {
		e->revision = (int64_t)revision;
		e->has_witness_value = has_value != 0;
		buffer_add(&e->witness_key, key);
		buffer_add(&e->witness_value, value);
	}
	kv_end(&t);
}

static void mark_copy(struct dir_etcd *e, bool is_clean)
{
	char *dir = copy_path(e->config);
	struct fault why;

	if ((is_clean && !kv_sync(e->copy, &why)) || !kv_copy_mark(dir, is_clean, &why))
		log_event(LOG_ERROR, "directory.copy.failed", LOG_FAULT(&why));
	free(dir);
}

void dir_etcd_keep_copy(struct dir_etcd *e)
{
	mark_copy(e, false);
}

void dir_etcd_close_copy(struct dir_etcd *e)
{
	if (e->revision > 0)
		mark_copy(e, true);
}
