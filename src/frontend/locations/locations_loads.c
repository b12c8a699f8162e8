/* locations_loads.c - how many mailboxes and users each server has. The counts are stored with the list, because a
 * stream that resumes does not name every mailbox. */

#include "alloc.h"
#include "cursor.h"
#include "location.h"
#include "locations_private.h"
#include "names.h"

#define LOADS_KEY BYTES_LIT("loads")

struct load_counts {
	uint64_t mailboxes, inboxes;
};

struct load {
	struct load_counts now;
	struct load_counts listed; /* while a full list comes: those that it has named so far */
	bool is_announced;         /* by the event `changed` */
};

/* NULL: the name is not a server's. Under the lock. */
static struct load *load_of(struct locations *p, struct bytes server)
{
	char lower[LOCATIONS_SERVER_MAX];
	struct load *l;

	if (server.n == 0 || server.n >= sizeof(lower))
		return NULL;
	server = locations_server_key(lower, server);
	l = map_get(&p->loads, server);
	if (l == NULL) {
		l = must_calloc(1, sizeof(*l));
		(void)map_put(&p->loads, server, l);
	}
	return l;
}

static void announce(struct locations *p, struct bytes server, struct load *l)
{
	if (l->is_announced)
		return;
	l->is_announced = true;
	p->o.events->changed(p->o.arg, server);
}

void locations_count_mailbox(struct locations *p, struct bytes name, struct bytes location)
{
	const uint64_t inboxes = names_is_user_root(name) ? 1 : 0;
	struct bytes value, acl, before = BYTES_NONE;
	struct load *from, *to;
	uint64_t generation;
	bool is_active;

	/* A list names each once. */
	if (!p->is_listing && (kv_get(p->txn, T_MAILBOX, name, &value) != KV_OK ||
	                       !locations_decode(value, &generation, &is_active, &before, &acl)))
		before = BYTES_NONE;
	(void)pthread_mutex_lock(&p->lock);
	from = load_of(p, location_of(before).server);
	to = load_of(p, location_of(location).server);
	if (to != NULL) {
		struct load_counts *counts = p->is_listing ? &to->listed : &to->now;

		counts->mailboxes++;
		counts->inboxes += inboxes;
	}
	if (from != NULL && from->now.mailboxes > 0) {
		from->now.mailboxes--;
		from->now.inboxes -= from->now.inboxes > 0 ? inboxes : 0;
	}
	(void)pthread_mutex_unlock(&p->lock);
	p->are_loads_changed = p->are_loads_changed || from != to;
	if (to != NULL)
		announce(p, location_of(location).server, to);
}

void locations_count_list(struct locations *p, bool is_complete)
{
	(void)pthread_mutex_lock(&p->lock);
	MAP_EACH (entry, &p->loads) {
		struct load *l = entry.value;

		if (is_complete)
			l->now = l->listed;
		l->listed = (struct load_counts){ 0 };
	}
	(void)pthread_mutex_unlock(&p->lock);
	p->are_loads_changed = true;
}

void locations_announce_servers(struct locations *p)
{
	struct map_iter it = { 0 };
	struct bytes name;
	void *value;

	while (map_next(&p->loads, &it, &name, &value)) {
		struct load *l = value;
		bool has_members;

		if (l->now.mailboxes > 0) {
			announce(p, name, l);
		} else if (l->is_announced) {
			l->is_announced = false;
			(void)pthread_mutex_lock(&p->lock);
			has_members = locations_server_of(p, name, false) != NULL;
			(void)pthread_mutex_unlock(&p->lock);
			if (!has_members)
				p->o.events->gone(p->o.arg, name);
		}
	}
}

uint64_t locations_inboxes_of(const struct locations *p, struct bytes server)
{
	const struct load *l = map_get(&p->loads, server);

	return l == NULL ? 0 : l->now.inboxes;
}

bool locations_has_mailboxes(const struct locations *p, struct bytes server)
{
	const struct load *l = map_get(&p->loads, server);

	return l != NULL && l->now.mailboxes > 0;
}

void locations_store_loads(struct locations *p)
{
	struct buffer all = { 0 };

	if (!p->are_loads_changed)
		return;
	p->are_loads_changed = false;
	MAP_EACH (entry, &p->loads) {
		const struct load *l = entry.value;

		if (l->now.mailboxes == 0)
			continue;
		buffer_add_bytes32(&all, entry.key);
		buffer_add_u64le(&all, l->now.mailboxes);
		buffer_add_u64le(&all, l->now.inboxes);
	}
	kv_put_in_series(p->txn, T_META, LOADS_KEY, buffer_bytes(&all));
	buffer_fini(&all);
}

void locations_read_loads(struct locations *p, struct kv_txn *t)
{
	struct cursor c = cursor_of(kv_get_in_series(t, T_META, LOADS_KEY));
	struct load_counts counts;
	struct bytes name;

	while (cursor_bytes32(&c, UINT32_MAX, &name) && cursor_u64le(&c, &counts.mailboxes) &&
	       cursor_u64le(&c, &counts.inboxes)) {
		struct load *l = load_of(p, name);

		if (l != NULL)
			l->now = counts;
	}
}
