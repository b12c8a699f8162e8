/* suffix.c - what a lost suffix touches, found at the common point when it is first named. Each entry type changes it
 * in its own file (entries/); what it all came to is salvage_compare.c's. */
#include "suffix.h"

#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "entry_row.h"

struct salvage *salvage_new(const struct salvage_before *before)
{
	struct salvage *s = must_calloc(1, sizeof(*s));

	s->before = *before;
	return s;
}

void salvage_free(struct salvage **sp)
{
	struct salvage *s = *sp;

	if (s == NULL)
		return;
	*sp = NULL;
	map_fini(&s->mailboxes);
	map_fini(&s->mails);
	map_fini(&s->subscriptions);
	map_fini(&s->roots);
	map_fini(&s->bodies);
	map_fini(&s->values);
	map_fini(&s->keyword_rows);
	arena_fini(&s->arena);
	free(s->items);
	free(s);
}

bool salvage_unfit(struct fault *why, const struct entry *e, const char *what)
{
	return fault_set(why, FAULT_OPERATOR, "entry %llu of the suffix: %s", (unsigned long long)e->lsn, what);
}

struct box *salvage_find_box(struct salvage *s, mailbox_id_t id)
{
	struct box *b = map_get_u64(&s->mailboxes, id);
	struct mailbox m;

	if (b != NULL || !s->before.mailbox(s->before.arg, id, &m))
		return b;
	b = arena_zalloc(&s->arena, sizeof(*b));
	b->id = id;
	b->name = b->first_name = arena_copy(&s->arena, m.name);
	b->acl = b->first_acl = arena_copy(&s->arena, m.acl);
	b->partition = arena_copy(&s->arena, m.partition);
	for (unsigned i = 0; i < m.keyword_count; i++)
		keyword_put_in_record(&b->record, i, arena_copy(&s->arena, m.keywords[i]));
	b->first_record = b->record;
	(void)map_put_u64(&s->mailboxes, id, b);
	return b;
}

struct box *salvage_find_living_box(struct salvage *s, mailbox_id_t id)
{
	struct box *b = salvage_find_box(s, id);

	return b == NULL || b->gone_lsn != 0 ? NULL : b;
}

struct box *salvage_find_box_of(struct salvage *s, const struct entry *e, struct fault *why)
{
	struct box *b = salvage_find_living_box(s, e->mailbox);

	if (b == NULL)
		(void)salvage_unfit(why, e, "its mailbox is not there");
	return b;
}

static struct bytes mail_key(uint8_t to[12], mailbox_id_t mailbox, uint32_t uid)
{
	memcpy(to, &mailbox, 8);
	memcpy(to + 8, &uid, 4);
	return bytes_make(to, 12);
}

struct mail *salvage_find_mail(struct salvage *s, struct box *b, uint32_t uid)
{
	uint8_t key[12];
	struct mail *m = map_get(&s->mails, mail_key(key, b->id, uid));
	struct message was;

	if (m != NULL || b->made_epoch != 0 || !s->before.message(s->before.arg, b->id, uid, &was))
		return m;
	m = arena_zalloc(&s->arena, sizeof(*m));
	m->box = b;
	m->uid = uid;
	m->flags = m->first_flags = (uint8_t)was.flags;
	m->keywords = m->first_keywords = was.keywords;
	m->first_modseq = was.modseq;
	(void)map_put(&s->mails, bytes_make(key, 12), m);
	return m;
}

bool salvage_remove_mail(struct salvage *s, const struct entry *e, struct box *b, uint32_t uid, struct fault *why)
{
	struct mail *m = salvage_find_mail(s, b, uid);

	if (m == NULL || m->gone_lsn != 0)
		return salvage_unfit(why, e, "it removes a message that is not there");
	m->gone_epoch = e->epoch;
	m->gone_lsn = e->lsn;
	return true;
}

bool salvage_add_mail(struct salvage *s, const struct entry *e, mailbox_id_t mailbox, const struct mail *as,
                      struct fault *why)
{
	struct box *b = salvage_find_living_box(s, mailbox);
	struct mail *m;
	uint8_t key[12];

	if (b == NULL)
		return salvage_unfit(why, e, "it brings a message to a mailbox that is not there");
	m = arena_alloc(&s->arena, sizeof(*m));
	*m = *as;
	m->box = b;
	m->made_epoch = e->epoch;
	m->made_lsn = e->lsn;
	if (map_put(&s->mails, mail_key(key, mailbox, m->uid), m) != NULL)
		return salvage_unfit(why, e, "it uses a UID again");
	return true;
}

/* What was said of an attribute so far; at first, at the common point: there nothing of what the suffix made is known.
 */
static struct value *find_value(struct salvage *s, struct box *b, struct mail *m, const struct attribute *of)
{
	uint8_t number[12];
	struct buffer key = { 0 };
	struct value *v;
	struct bytes was;

	buffer_add(&key, mail_key(number, b == NULL ? 0 : b->id, of->uid));
	buffer_add(&key, of->user);
	buffer_add_u8(&key, '\0');
	buffer_add(&key, of->name);
	v = map_get(&s->values, buffer_bytes(&key));
	if (v == NULL) {
		v = arena_zalloc(&s->arena, sizeof(*v));
		v->box = b;
		v->mail = m;
		v->of = (struct attribute){ of->uid, arena_copy(&s->arena, of->user), arena_copy(&s->arena, of->name),
			                    BYTES_NONE };
		if ((b == NULL || b->made_epoch == 0) && (m == NULL || m->made_epoch == 0) &&
		    s->before.attribute(s->before.arg, b == NULL ? 0 : b->id, of, &was)) {
			v->was_set = true;
			v->was = arena_copy(&s->arena, was);
		}
		(void)map_put(&s->values, buffer_bytes(&key), v);
	}
	buffer_fini(&key);
	return v;
}

void salvage_set_value(struct salvage *s, const struct entry *e, struct box *b, struct mail *m,
                       const struct attribute *of, bool is_set)
{
	struct value *v = find_value(s, b, m, of);

	v->is_set = is_set;
	v->is = arena_copy(&s->arena, of->value);
	v->epoch = e->epoch;
	v->lsn = e->lsn;
}

static void add_keyword_row_key(struct buffer *to, mailbox_id_t mailbox, const struct attribute *row)
{
	buffer_add_u64le(to, mailbox);
	buffer_add(to, row->name);
}

void salvage_put_keyword(struct salvage *s, struct box *b, uint64_t key, struct bytes value)
{
	uint8_t room[KEYWORD_ROW_NAME_MAX];
	const struct attribute row = keyword_row(key, room);
	struct bytes *copy = arena_alloc(&s->arena, sizeof(*copy));
	struct buffer name = { 0 };

	*copy = arena_copy(&s->arena, value);
	if (key < KEYWORD_BITS) {
		keyword_put_in_record(&b->record, (unsigned)key, *copy);
		return;
	}
	add_keyword_row_key(&name, b->id, &row);
	(void)map_put(&s->keyword_rows, buffer_bytes(&name), copy);
	buffer_fini(&name);
}

static bool get_salvaged_keyword_row(void *arg, mailbox_id_t mailbox, const struct attribute *row,
                                     struct bytes *value_r)
{
	struct salvage *s = arg;
	struct buffer name = { 0 };
	const struct bytes *changed;

	add_keyword_row_key(&name, mailbox, row);
	changed = map_get(&s->keyword_rows, buffer_bytes(&name));
	buffer_fini(&name);
	if (changed != NULL)
		*value_r = *changed;
	return changed != NULL || s->before.attribute(s->before.arg, mailbox, row, value_r);
}

struct keyword_table salvage_keywords_of(struct salvage *s, const struct box *b)
{
	return (struct keyword_table){ &b->record, b->id, get_salvaged_keyword_row, s };
}

struct keyword_table salvage_first_keywords_of(struct salvage *s, const struct box *b)
{
	return (struct keyword_table){ &b->first_record, b->id, s->before.attribute, s->before.arg };
}

void salvage_given(struct salvage *s, const struct entry *e)
{
	const struct entry_row *row = entry_row(e->type);

	for (size_t i = 0; i < e->given_count; i++) {
		const struct entry_given *g = &e->given[i];
		struct attribute of = { 0, g->user, g->name, g->value };
		mailbox_id_t mailbox;
		struct box *b;

		if (!row->made(e, g->at, &mailbox, &of.uid))
			continue;
		b = salvage_find_living_box(s, mailbox);
		salvage_set_value(s, e, b, of.uid == 0 ? NULL : salvage_find_mail(s, b, of.uid), &of, true);
	}
}

bool salvage_add(struct salvage *s, const struct entry *e, struct fault *why)
{
	const struct entry_row *row = entry_row(e->type);

	if (row == NULL)
		return salvage_unfit(why, e, "an entry of a type that is not known here");
	return row->salvage == NULL || row->salvage(s, e, why);
}
