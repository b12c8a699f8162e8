/* store_pack.c - sorts bodies by their owners, and adds them to a pack. */
#include "store_pack.h"

#include <stdlib.h>

#include "alloc.h"
#include "compression.h"
#include "entry.h"
#include "index.h"
#include "packed_message.h"
#include "store_core.h"
#include "store_repair.h"

#define PREPARED_MAX (32u << 20) /* bytes of items that wait in memory */

struct prepared_item {
	struct pack_item item;
	uint32_t structure_hash;
};

struct packing_bodies {
	struct store *store;
	struct pack_job *job;
	store_entry_source_fn *source;
	void *arg;
	uint64_t owner; /* of the bodies that are being added */
	struct buffer raw, message, structure;
	struct map prepared; /* struct prepared_item by body */
	lsn_t failed;
	struct fault why;
};

uint32_t store_structure_hash(struct bytes structure)
{
	return (uint32_t)entry_hash(structure) | 1;
}

bool store_own_entry(void *arg, lsn_t body, struct buffer *raw, struct fault *why)
{
	return store_message_read(arg, body, raw, why) == STORE_OK;
}

/* A structure in the index is newer than that of the entry. */
static bool choose_structure(struct packing_bodies *p, const struct entry *e, struct fault *why)
{
	struct kv_txn *t = kv_read(p->store->kv, why);
	struct index_body b;

	if (t == NULL)
		return false;
	buffer_clear(&p->structure);
	buffer_add(&p->structure,
	           index_body(t, e->lsn, &b) == KV_OK && b.structure.n > 0 ? b.structure : e->append.structure);
	kv_end(&t);
	return true;
}

static bool pack_entry(struct packing_bodies *p, const struct entry *e, struct pack_item *item, struct fault *why)
{
	struct packed_message head = { .hash = e->append.body_hash, .size = entry_message_size(e), .epoch = e->epoch };
	struct bytes message = e->body;
	struct catalog_home home;

	head.is_stub = e->append.stub.size > 0 || (catalog_home(p->job->t, e->lsn, &home) && home.is_released);
	if (!choose_structure(p, e, why))
		return false;
	if (e->append.compressed.size > 0) {
		buffer_clear(&p->message);
		(void)decompress_frames(e->body, head.size, &p->message);
		message = buffer_bytes(&p->message);
	}
	head.structure = buffer_bytes(&p->structure);
	if (!packed_message_write(p->job, &head, message, item))
		return fault_set(why, FAULT_OPERATOR, "%s: the body of entry %llu has a wrong checksum", p->store->dir,
		                 (unsigned long long)e->lsn);
	return true;
}

/* P's structure is then that of the item. */
static bool make_item(struct packing_bodies *p, lsn_t body, struct pack_item *item)
{
	struct arena a = { 0 };
	struct entry_header h;
	struct fault why;
	struct entry e;
	bool ok;

	buffer_clear(&p->raw);
	(void)fault_set(&why, FAULT_OPERATOR, "%s: entry %llu is no message", p->store->dir, (unsigned long long)body);
	ok = p->source(p->arg, body, &p->raw, &why) && entry_header_read(buffer_bytes(&p->raw), &h) &&
	     entry_read(bytes_sub(buffer_bytes(&p->raw), 0, h.head_size),
	                bytes_from(buffer_bytes(&p->raw), h.head_size), false, &a, &e, &why) &&
	     e.type == ENTRY_APPEND && e.lsn == body && pack_entry(p, &e, item, &why);
	arena_fini(&a);
	if (!ok) {
		p->failed = body;
		p->why = why;
	}
	return ok;
}

static void free_prepared(struct prepared_item *prepared)
{
	buffer_fini(&prepared->item.bytes);
	buffer_fini(&prepared->item.attachments);
	free(prepared);
}

/* pack_load_fn. */
static bool load_message(void *arg, uint64_t body, struct pack_item *item)
{
	struct packing_bodies *p = arg;
	struct prepared_item *prepared = map_take_u64(&p->prepared, body);
	struct catalog_home home = { .owner = p->owner, .is_packed = true };

	if (prepared != NULL) {
		buffer_add(&item->bytes, buffer_bytes(&prepared->item.bytes));
		buffer_add(&item->attachments, buffer_bytes(&prepared->item.attachments));
		home.structure_hash = prepared->structure_hash;
		free_prepared(prepared);
	} else if (make_item(p, body, item)) {
		home.structure_hash = store_structure_hash(buffer_bytes(&p->structure));
	} else {
		return false;
	}
	catalog_put_home(p->job->t, body, &home);
	return true;
}

static bool may_have_attachment(struct store *s, lsn_t body)
{
	struct kv_txn *t = kv_read(s->kv, NULL);
	struct index_body b;
	const bool may = t != NULL && index_body(t, body, &b) == KV_OK && b.size > ATTACHMENT_MIN;

	kv_end(&t);
	return may;
}

/* Extents of messages are merged later, and leave holes. Attachments stay, and are cheaper to read from a file that has
 * no holes. */
static void store_attachments_first(struct packing_bodies *p, const struct pack_key *keys, size_t count)
{
	size_t bytes = 0;

	for (size_t i = 0; i < count && bytes < PREPARED_MAX && !p->job->is_failed; i++) {
		struct prepared_item *prepared;

		if (!may_have_attachment(p->store, keys[i].key))
			continue;
		prepared = must_calloc(1, sizeof(*prepared));
		if (!make_item(p, keys[i].key, &prepared->item)) {
			free_prepared(prepared);
			continue;
		}
		prepared->structure_hash = store_structure_hash(buffer_bytes(&p->structure));
		bytes += prepared->item.bytes.cap;
		(void)map_put_u64(&p->prepared, keys[i].key, prepared);
	}
	/* A body that has failed is tried again. */
	p->failed = 0;
	pack_job_split(p->job);
}

static int by_owner_and_key(const void *a, const void *b)
{
	const struct pack_key *x = a, *y = b;

	return x->owner != y->owner ? (x->owner > y->owner) - (x->owner < y->owner)
	                            : (x->key > y->key) - (x->key < y->key);
}

void store_sort_by_owner(struct pack_key *keys, size_t count)
{
	qsort(keys, count, sizeof(*keys), by_owner_and_key);
}

/* Returns how many could not be added to their owner's extents. They are moved to the front, with the spare owner. */
static size_t add_by_owner(struct packing_bodies *p, struct pack_key *keys, size_t count)
{
	struct pack_change *changes = must_calloc(count + 1, sizeof(*changes));
	size_t left = 0;

	store_sort_by_owner(keys, count);
	for (size_t at = 0, n; at < count && !p->job->is_failed; at += n) {
		size_t done;

		p->owner = keys[at].owner;
		for (n = 0; at + n < count && keys[at + n].owner == p->owner; n++)
			changes[n].key = keys[at + n].key;
		done = pack_job_apply(p->job,
		                      &(struct pack_changes){ PACK_MESSAGES, p->owner, changes, n, load_message, p },
		                      &p->job->why);
		while (done < n)
			keys[left++] = (struct pack_key){ PACK_MESSAGES, SPARE_OWNER + p->job->pack,
				                          changes[done++].key };
	}
	free(changes);
	return left;
}

static void packing_bodies_fini(struct packing_bodies *p)
{
	buffer_fini(&p->raw);
	buffer_fini(&p->message);
	buffer_fini(&p->structure);
}

void store_rehome_bodies(struct store *s, struct pack_job *j, mailbox_id_t owner, const lsn_t *bodies, size_t count)
{
	struct packing_bodies p = { .store = s, .job = j, .source = store_own_entry, .arg = s };
	struct pack_key *keys = must_calloc(count + 1, sizeof(*keys));

	for (size_t i = 0; i < count; i++)
		keys[i] = (struct pack_key){ PACK_MESSAGES, owner, bodies[i] };
	(void)add_by_owner(&p, keys, count);
	free(keys);
	packing_bodies_fini(&p);
}

lsn_t store_pack_bodies(struct store *s, struct pack_job *j, const lsn_t *bodies, size_t count,
                        store_entry_source_fn *source, void *arg, struct fault *why)
{
	struct packing_bodies p = { .store = s, .job = j, .source = source, .arg = arg };
	struct pack_key *keys = must_calloc(count + 1, sizeof(*keys));

	for (size_t i = 0; i < count; i++) {
		struct catalog_home home;

		(void)catalog_home(j->t, bodies[i], &home);
		keys[i] = (struct pack_key){ PACK_MESSAGES, home.owner, bodies[i] };
	}
	store_sort_by_owner(keys, count);
	store_attachments_first(&p, keys, count);
	if (add_by_owner(&p, keys, add_by_owner(&p, keys, count)) > 0)
		j->is_failed = true;
	for (size_t i = 0; p.prepared.n > 0 && i < count; i++) {
		struct prepared_item *left = map_take_u64(&p.prepared, bodies[i]);

		if (left != NULL)
			free_prepared(left);
	}
	map_fini(&p.prepared);
	free(keys);
	packing_bodies_fini(&p);
	if (p.failed != 0)
		*why = p.why;
	return p.failed;
}
