/* domain_count.c - remembers what each mailbox has contributed, so that a change adds only the difference. */
#include "domain_count.h"

#include <pthread.h>
#include <stdlib.h>

#include "alloc.h"
#include "hidden_names.h"
#include "mailbox_walk.h"
#include "map.h"
#include "names.h"
#include "sieve_records.h"
#include "store_view.h"

/* Mailbox ids are mostly consecutive, so blocks need far less memory than a key for each. */
#define BLOCK_SIZE 64
#define COUNTED_CHANGES (STORE_CHANGE_MESSAGES | STORE_CHANGE_CREATED | STORE_CHANGE_DELETED | STORE_CHANGE_NAME)

struct domain_total {
	struct domain_bytes bytes;
	uint64_t inboxes;
};

struct counted_mailbox {
	struct domain_total *domain; /* NULL: it does not count */
	uint64_t bytes : 61, is_hidden : 1, is_inbox : 1, is_known : 1;
};

struct domain_count {
	const struct config *config;
	struct store_set *stores;
	atomic_bool has_begun;

	pthread_mutex_t lock;
	struct map blocks;      /* of struct counted_mailbox, by tagged id / BLOCK_SIZE */
	struct map totals;      /* struct domain_total, by domain */
	struct map new_domains; /* some of TOTALS */
	uint64_t resets;
	bool is_complete;

	/* The scan's. */
	uint64_t scan_resets;
};

struct domain_count *domain_count_new(const struct config *config, struct store_set *stores)
{
	struct domain_count *c = must_calloc(1, sizeof(*c));

	c->config = config;
	c->stores = stores;
	(void)pthread_mutex_init(&c->lock, NULL);
	return c;
}

void domain_count_reset(struct domain_count *c)
{
	(void)pthread_mutex_lock(&c->lock);
	map_fini_with(&c->blocks, free);
	map_fini_with(&c->totals, free);
	map_fini(&c->new_domains);
	c->resets++;
	c->is_complete = false;
	(void)pthread_mutex_unlock(&c->lock);
}

void domain_count_free(struct domain_count **c)
{
	if (*c == NULL)
		return;
	domain_count_reset(*c);
	(void)pthread_mutex_destroy(&(*c)->lock);
	free(*c);
	*c = NULL;
}

static struct counted_mailbox *mailbox_slot(struct domain_count *c, mailbox_id_t id)
{
	struct counted_mailbox *block = map_get_u64(&c->blocks, id / BLOCK_SIZE);

	if (block == NULL) {
		block = must_calloc(BLOCK_SIZE, sizeof(*block));
		(void)map_put_u64(&c->blocks, id / BLOCK_SIZE, block);
	}
	return &block[id % BLOCK_SIZE];
}

static uint64_t *total_of_mailbox(const struct counted_mailbox *m)
{
	return m->is_hidden ? &m->domain->bytes.hidden : &m->domain->bytes.mail;
}

/* DOMAIN is empty if M does not count. */
static void replace_share(struct domain_count *c, struct counted_mailbox *slot, struct bytes domain,
                          const struct mailbox *m)
{
	const struct counted_mailbox old = *slot;

	if (old.domain != NULL) {
		*total_of_mailbox(&old) -= old.bytes;
		old.domain->inboxes -= old.is_inbox;
	}
	*slot = (struct counted_mailbox){ .is_known = true };
	if (domain.n == 0)
		return;
	slot->domain = map_get(&c->totals, domain);
	if (slot->domain == NULL) {
		slot->domain = must_calloc(1, sizeof(*slot->domain));
		(void)map_put(&c->totals, domain, slot->domain);
	}
	slot->bytes = m->bytes & (UINT64_MAX >> 3);
	slot->is_hidden = hidden_is_mailbox(m->name, m->acl);
	slot->is_inbox = names_is_user_root(m->name);
	*total_of_mailbox(slot) += slot->bytes;
	slot->domain->inboxes += slot->is_inbox;
	if (slot->is_inbox && (!old.is_inbox || old.domain != slot->domain))
		(void)map_put(&c->new_domains, domain, slot->domain);
}

/* The scan's view may be older than a commit or a reset, so it never overrides them. */
static void count_mailbox(struct domain_count *c, struct store_view *v, mailbox_id_t id, bool is_scan)
{
	struct buffer domain = { 0 };
	struct counted_mailbox *slot;
	struct mailbox m;

	if (store_view_mailbox_by_id(v, is_scan ? id : untagged(id), &m, NULL) == STORE_OK &&
	    !bytes_equal_str(m.name, OUTBOX_NAME))
		(void)domain_of_mailbox(c->config, m.name, &domain);
	(void)pthread_mutex_lock(&c->lock);
	slot = mailbox_slot(c, id);
	if (!is_scan || (!slot->is_known && c->scan_resets == c->resets))
		replace_share(c, slot, buffer_bytes(&domain), &m);
	(void)pthread_mutex_unlock(&c->lock);
	buffer_fini(&domain);
}

void domain_count_changed(struct domain_count *c, size_t partition, const struct store_changes *changes)
{
	struct store_view *v;

	if (changes->n == 0 || !atomic_load(&c->has_begun))
		return;
	v = store_view_open(c->stores->stores[partition], NULL);
	if (v == NULL) {
		domain_count_reset(c);
		return;
	}
	for (size_t i = 0; i < changes->n; i++) {
		if ((changes->of[i].what & COUNTED_CHANGES) != 0)
			count_mailbox(c, v, tagged(partition, changes->of[i].mailbox), false);
	}
	store_view_close(&v);
}

void domain_count_scan(struct domain_count *c, const struct task *t)
{
	struct name_walk w = { .stores = c->stores };
	bool is_complete;

	atomic_store(&c->has_begun, true);
	(void)pthread_mutex_lock(&c->lock);
	c->scan_resets = c->resets;
	is_complete = c->is_complete;
	(void)pthread_mutex_unlock(&c->lock);
	if (is_complete)
		return;
	while (task_may_continue(t) && name_walk_next(&w))
		count_mailbox(c, w.view, w.id, true);
	is_complete = name_walk_end(&w) && task_may_continue(t);
	(void)pthread_mutex_lock(&c->lock);
	c->is_complete = is_complete && c->scan_resets == c->resets;
	(void)pthread_mutex_unlock(&c->lock);
}

bool domain_count_bytes(struct domain_count *c, struct bytes domain, struct domain_bytes *bytes_r)
{
	const struct domain_bytes none = { 0 };
	const struct domain_total *total;
	bool is_complete;

	(void)pthread_mutex_lock(&c->lock);
	is_complete = c->is_complete;
	total = map_get(&c->totals, domain);
	if (is_complete)
		*bytes_r = total != NULL ? total->bytes : none;
	(void)pthread_mutex_unlock(&c->lock);
	return is_complete;
}

bool domain_count_take_new(struct domain_count *c, struct buffer *to)
{
	struct map_iter it = { 0 };
	struct bytes domain;
	bool is_found = false;
	void *total;

	(void)pthread_mutex_lock(&c->lock);
	while (!is_found && map_next(&c->new_domains, &it, &domain, &total)) {
		is_found = ((struct domain_total *)total)->inboxes > 0;
		if (is_found)
			buffer_add(to, domain);
		(void)map_take(&c->new_domains, domain);
	}
	(void)pthread_mutex_unlock(&c->lock);
	return is_found;
}

void domain_count_put_back(struct domain_count *c, struct bytes domain)
{
	struct domain_total *total;

	(void)pthread_mutex_lock(&c->lock);
	total = map_get(&c->totals, domain);
	if (total != NULL)
		(void)map_put(&c->new_domains, domain, total);
	(void)pthread_mutex_unlock(&c->lock);
}
