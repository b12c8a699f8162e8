/* salvage_compare.c - what the suffix came to: each thing at its end against the common point. */
#include "salvage.h"

#include "alloc.h"
#include "arena_grow.h"
#include "imap_flags.h"
#include "mailbox_type.h"
#include "names.h"
#include "order.h"
#include "sieve_records.h"

static struct salvage_item *add_item(struct salvage *s, enum salvage_kind kind, epoch_t epoch, lsn_t lsn)
{
	s->items = must_grow(s->items, s->count, &s->cap, sizeof(*s->items));
	s->items[s->count] = (struct salvage_item){ .kind = kind, .epoch = epoch, .lsn = lsn };
	return &s->items[s->count++];
}

static struct salvage_item *add_box_item(struct salvage *s, enum salvage_kind kind, epoch_t epoch, lsn_t lsn,
                                         const struct box *b)
{
	struct salvage_item *item = add_item(s, kind, epoch, lsn);

	item->mailbox = b->id;
	item->mailbox_epoch = b->made_epoch;
	item->name = b->name;
	item->acl = b->acl;
	item->partition = b->partition;
	return item;
}

static void compare_box(struct salvage *s, const struct box *b)
{
	/* What comes from another server is sent again by that. */
	if (names_is_moving(b->name))
		return;
	if (b->gone_lsn != 0) {
		if (b->made_epoch == 0)
			add_box_item(s, SALVAGE_DELETE, b->gone_epoch, b->gone_lsn, b)->name = b->first_name;
		return;
	}
	if (b->made_epoch != 0) {
		/* In its place among the names is when it got the one that it has. */
		(void)add_box_item(s, SALVAGE_MAILBOX, b->name_epoch, b->name_lsn, b);
		return;
	}
	if (!bytes_equal(b->name, b->first_name))
		add_box_item(s, SALVAGE_RENAME, b->name_epoch, b->name_lsn, b)->from = b->first_name;
	if (!bytes_equal(b->acl, b->first_acl))
		add_box_item(s, SALVAGE_ACL, b->acl_epoch, b->acl_lsn, b)->from = b->first_acl;
}

/* The keywords of VALUE in TABLE that OTHER_VALUE lacks in OTHER. A slot may have another name in each table. */
static const struct bytes *keywords_beyond(struct salvage *s, struct keyword_table table, uint64_t value,
                                           struct keyword_table other, uint64_t other_value, size_t *count_r)
{
	struct bytes *names = NULL, name;
	struct keyword_set others;
	struct keyword_walk w;
	size_t cap = 0;

	*count_r = 0;
	keyword_slots_of(other, other_value, &others);
	for (keyword_walk_begin(table, value, &w); keyword_walk_next(&w, &name);) {
		if (keyword_set_has(&others, w.slot) && bytes_equal_nocase(keyword_lookup(other, w.slot), name))
			continue;
		names = arena_grow(&s->arena, names, *count_r, &cap, sizeof(*names));
		names[(*count_r)++] = name;
	}
	return names;
}

/* NULL: the flags and keywords of M are as they were. */
static struct salvage_item *compare_flags(struct salvage *s, const struct mail *m)
{
	const struct keyword_table now = salvage_keywords_of(s, m->box), first = salvage_first_keywords_of(s, m->box);
	size_t added_count, taken_count;
	const struct bytes *added = keywords_beyond(s, now, m->keywords, first, m->first_keywords, &added_count);
	const struct bytes *taken = keywords_beyond(s, first, m->first_keywords, now, m->keywords, &taken_count);
	struct salvage_item *item;

	if (m->flags == m->first_flags && added_count == 0 && taken_count == 0)
		return NULL;
	item = add_box_item(s, SALVAGE_FLAGS, m->changed_epoch, m->changed_lsn, m->box);
	item->flags = (uint8_t)(m->flags & ~m->first_flags);
	item->taken_flags = (uint8_t)(m->first_flags & ~m->flags);
	item->keywords = added;
	item->keyword_count = added_count;
	item->taken_keywords = taken;
	item->taken_count = taken_count;
	return item;
}

static bool compare_new_mail(struct salvage *s, const struct mail *m, struct fault *why)
{
	struct salvage_item *item = add_box_item(s, SALVAGE_MESSAGE, m->made_epoch, m->made_lsn, m->box);
	const struct body *body = map_get_u64(&s->bodies, m->body);

	item->uid = m->uid;
	item->flags = m->flags;
	item->keywords = keyword_names(salvage_keywords_of(s, m->box), m->keywords, &s->arena, &item->keyword_count);
	item->internaldate = m->internaldate;
	item->op_id = m->op_id;
	if (bytes_equal_str(m->box->name, OUTBOX_NAME)) {
		item->flags |= IMAP_FLAG_FLAGGED; /* it must stay until its jobs have come */
		item->op_id = BYTES_NONE;         /* the master may have had it, with another recipient's jobs */
	}
	if (mailbox_type_of(item->acl) == MAILBOX_JMAP_SUBMISSIONS ||
	    (mailbox_type_of(item->acl) == MAILBOX_CALENDAR && (m->flags & IMAP_FLAG_DELETED) != 0))
		item->flags |= IMAP_FLAG_FLAGGED; /* it must not be sent: the master may have had it, too */
	if (body == NULL)
		return s->before.body(s->before.arg, m->body, item) ||
		       fault_set(why, FAULT_OPERATOR,
		                 "the body of entry %llu, copied by entry %llu of the suffix, cannot be read",
		                 (unsigned long long)m->body, (unsigned long long)m->made_lsn);
	item->body = body->bytes;
	item->full_size = body->full_size;
	item->structure = body->structure;
	return true;
}

static bool compare_mail(struct salvage *s, const struct mail *m, struct fault *why)
{
	struct salvage_item *item;

	if (m->box->gone_lsn != 0)
		return true; /* went with its mailbox */
	if (names_is_standby(m->box->name))
		return true; /* its source sends it again */
	if (m->made_epoch != 0)
		return m->gone_lsn != 0 || compare_new_mail(s, m, why);
	if (bytes_equal_str(m->box->name, OUTBOX_NAME))
		return true; /* the master has worked on it itself */
	item = m->gone_lsn != 0 ? add_box_item(s, SALVAGE_EXPUNGE, m->gone_epoch, m->gone_lsn, m->box)
	                        : compare_flags(s, m);
	if (item == NULL)
		return true;
	item->uid = m->uid;
	item->modseq = m->first_modseq;
	return true;
}

static void compare_value(struct salvage *s, const struct value *v)
{
	struct salvage_item *item;
	uint8_t key[SALVAGED_KEY_MAX];

	if ((v->box != NULL && v->box->gone_lsn != 0) || (v->mail != NULL && v->mail->gone_lsn != 0))
		return;
	/* A sender must not be told that what was lost is here. */
	if (v->box != NULL && names_is_standby(v->box->name))
		return;
	if (record_rules_of(v->of.user)->is_salvaged == RECORD_NO)
		return;
	if (v->is_set == v->was_set && bytes_equal(v->is, v->was))
		return;
	if (v->was_set && v->box != NULL && bytes_equal_str(v->box->name, OUTBOX_NAME))
		return; /* the master has that job, too */
	item = v->box != NULL ? add_box_item(s, SALVAGE_ATTRIBUTE, v->epoch, v->lsn, v->box)
	                      : add_item(s, SALVAGE_ATTRIBUTE, v->epoch, v->lsn);
	item->uid = v->of.uid;
	item->user = v->of.user;
	item->from = v->of.name;
	item->is_on = v->is_set;
	item->body = v->is;
	item->modseq = v->was_set ? salvage_value_hash(v->was) : 0;
	if (v->mail != NULL && v->mail->made_epoch != 0) {
		const struct salvage_item message = { .kind = SALVAGE_MESSAGE,
			                              .epoch = v->mail->made_epoch,
			                              .lsn = v->mail->made_lsn,
			                              .mailbox = v->box->id,
			                              .uid = v->mail->uid };

		item->op_id = arena_copy(&s->arena, salvage_item_key(&message, key));
	}
}

static int phase(const struct salvage_item *item)
{
	if (item->kind == SALVAGE_MAILBOX || item->kind == SALVAGE_RENAME)
		return 0;
	/* It gives the message a new modseq: flags that come behind it would be taken for changed since. */
	if (item->kind == SALVAGE_ATTRIBUTE && item->uid > 0)
		return 2;
	return item->kind == SALVAGE_EXPUNGE || item->kind == SALVAGE_DELETE ? 3 : 1;
}

static int by_order(const void *x, const void *y)
{
	const struct salvage_item *a = x, *b = y;

	if (phase(a) != phase(b))
		return phase(a) - phase(b);
	if (a->lsn != b->lsn)
		return a->lsn < b->lsn ? -1 : 1;
	if (a->mailbox != b->mailbox)
		return a->mailbox < b->mailbox ? -1 : 1;
	if (a->uid != b->uid)
		return a->uid < b->uid ? -1 : 1;
	if (a->kind != b->kind)
		return (int)a->kind - (int)b->kind;
	return bytes_compare(a->user, b->user) != 0 ? bytes_compare(a->user, b->user) : bytes_compare(a->from, b->from);
}

bool salvage_items(struct salvage *s, const struct salvage_item **items_r, size_t *count_r, struct fault *why)
{
	struct map_iter mailboxes = { 0 }, mails = { 0 }, subscriptions = { 0 }, values = { 0 }, roots = { 0 };
	struct bytes key;
	void *value;

	s->count = 0;
	while (map_next(&s->mailboxes, &mailboxes, &key, &value))
		compare_box(s, value);
	while (map_next(&s->mails, &mails, &key, &value)) {
		if (!compare_mail(s, value, why))
			return false;
	}
	while (map_next(&s->subscriptions, &subscriptions, &key, &value)) {
		const struct subscription *sub = value;
		struct salvage_item *item;

		if (sub->is_on == sub->was_on)
			continue;
		item = add_item(s, SALVAGE_SUBSCRIBE, sub->epoch, sub->lsn);
		item->user = sub->user;
		item->name = sub->name;
		item->is_on = sub->is_on;
	}
	while (map_next(&s->values, &values, &key, &value))
		compare_value(s, value);
	while (map_next(&s->roots, &roots, &key, &value)) {
		const struct root *root = value;
		struct salvage_item *item;

		if (bytes_equal(root->limits, root->first_limits))
			continue;
		item = add_item(s, SALVAGE_QUOTA, root->epoch, root->lsn);
		item->name = root->name;
		item->acl = root->limits;
		item->from = root->first_limits;
	}
	order_sort(s->items, s->count, sizeof(*s->items), by_order);
	*items_r = s->items;
	*count_r = s->count;
	return true;
}
