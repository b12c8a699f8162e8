/* ledger_history.c - states, and the changes between them.
 *
 * Each change of an object takes the ledger's next number, and a state is such a number. A master that was lost with
 * unreplicated changes, or a restore, makes numbers repeat. So whoever has loaded a ledger begins a new *branch*, with
 * a random tag, before its first change. A state includes the tag of its number. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "arena_grow.h"
#include "clock.h"
#include "ledger_private.h"

#define TAG_DIGITS 8
#define PAGE_MARK "p" /* ends the state between two pages of changes */

const struct ledger_stamp *ledger_stamp_of(const struct ledger_content *c, uint64_t type, uint64_t object)
{
	if (type >= c->type_count || object == 0)
		return NULL;
	if (type == LEDGER_TYPE_EMAIL)
		return object < c->l.email_count ? &ledger_email(&c->l, (uint32_t)object)->stamp : NULL;
	if (type == LEDGER_TYPE_THREAD)
		return object < c->l.thread_count ? &ledger_thread(&c->l, (uint32_t)object)->stamp : NULL;
	return object < ledger_items(c, (uint32_t)type)->item_count ? &c->types[type].items[object].stamp : NULL;
}

struct ledger_op ledger_stamp_op(uint32_t type, uint32_t object, const struct ledger_stamp *s)
{
	return (struct ledger_op){
		.kind = LEDGER_OP_STAMP,
		.n = { type, object, s->changed, s->changed - s->created, s->created - s->first, s->is_live },
	};
}

static uint32_t next_change_number(struct ledger_content *c)
{
	const uint32_t day = (uint32_t)(clock_wall_s() / LEDGER_DAY_S);

	if (c->days.count == 0 || c->days.at[c->days.count - 1].key < day)
		ledger_emit(c, (struct ledger_op){ LEDGER_OP_DAY, .n = { day, c->number } });
	if (!c->has_own_branch) {
		const uint64_t now = clock_mono_ns(); /* the process's seed makes its hash random */
		const uint32_t tag = (uint32_t)map_hash(bytes_make(&now, sizeof(now)));

		ledger_emit(c, (struct ledger_op){ LEDGER_OP_BRANCH, .n = { c->number + 1, tag } });
		c->has_own_branch = true;
	}
	return c->number + 1;
}

void ledger_touch(struct ledger_content *c, uint32_t type, uint32_t object, bool is_live)
{
	struct ledger_stamp s = *ledger_stamp_of(c, type, object);

	s.changed = next_change_number(c);
	if (is_live && !s.is_live)
		s.created = s.changed;
	if (s.first == 0)
		s.first = s.created;
	s.is_live = is_live;
	ledger_emit(c, ledger_stamp_op(type, object, &s));
}

void ledger_touch_type(struct ledger_content *c, uint32_t type)
{
	const uint32_t number = next_change_number(c);

	ledger_emit(c, (struct ledger_op){ LEDGER_OP_TYPE, .n = { type, number, number } });
}

static void add_ledger_type(struct ledger_content *c, const char *name)
{
	const uint32_t number = next_change_number(c);

	ledger_emit(c, (struct ledger_op){ LEDGER_OP_TYPE, { c->type_count, number, number }, bytes_of(name) });
}

void ledger_begin_history(struct ledger_content *c)
{
	add_ledger_type(c, LEDGER_EMAIL);
	add_ledger_type(c, LEDGER_THREAD);
	add_ledger_type(c, LEDGER_DELIVERY);
}

/* Returns type_count if there is none. */
static uint32_t find_ledger_type(const struct ledger_content *c, const char *name)
{
	uint32_t type = 0;

	while (type < c->type_count && strcmp(c->types[type].name, name) != 0)
		type++;
	return type;
}

/* ---- objects of other types ---- */

static uint32_t find_tracked_item(const struct ledger_type *t, struct bytes id)
{
	const uint32_t item = hash_index_get(&t->item_ids, map_hash(id));

	return item != 0 && bytes_equal_str(id, t->items[item].id) ? item : 0;
}

static void track_item(struct ledger_content *c, uint32_t type, const struct ledger_item *now)
{
	const struct ledger_type *t = &c->types[type];
	const uint32_t found = find_tracked_item(t, now->id), item = found != 0 ? found : t->item_count;
	const struct tracked_item old = t->items[found];
	const bool is_major = !old.stamp.is_live || old.hash != now->hash;

	if (is_major || old.minor_hash != now->minor_hash) {
		const uint32_t major = is_major ? next_change_number(c) : old.major;

		ledger_emit(c, (struct ledger_op){ LEDGER_OP_ITEM,
		                                   { type, item, now->hash, now->minor_hash, major },
		                                   found == 0 ? now->id : BYTES_NONE });
		ledger_touch(c, type, item, true);
	}
	t->items[item].visit = c->mark;
}

void ledger_track_items(struct ledger_content *c, const char *name, const struct ledger_item *items, size_t count)
{
	const uint32_t type = find_ledger_type(c, name);

	if (type == c->type_count)
		add_ledger_type(c, name);
	(void)ledger_items(c, type);
	c->mark++;
	for (size_t i = 0; i < count; i++)
		track_item(c, type, &items[i]);
	for (uint32_t i = 1; i < c->types[type].item_count; i++) {
		if (c->types[type].items[i].stamp.is_live && c->types[type].items[i].visit != c->mark)
			ledger_touch(c, type, i, false);
	}
}

bool ledger_has_tracked(const struct ledger *l, const char *name, const struct ledger_item *item)
{
	const struct ledger_content *c = ledger_content(l);
	const uint32_t type = find_ledger_type(c, name);
	const struct tracked_item *known;
	const struct ledger_type *t;

	if (type == c->type_count || item == NULL)
		return type < c->type_count;
	t = ledger_items(c, type);
	known = &t->items[find_tracked_item(t, item->id)];
	return known->stamp.is_live && known->hash == item->hash && known->minor_hash == item->minor_hash;
}

bool ledger_was_destroyed(const struct ledger *l, const char *name, struct bytes id)
{
	const struct ledger_content *c = ledger_content(l);
	const uint32_t type = find_ledger_type(c, name);
	const struct ledger_stamp *s;

	if (type == c->type_count)
		return false;
	s = ledger_stamp_of(c, type,
	                    type == LEDGER_TYPE_EMAIL ? ledger_find_past_email(l, id)
	                                              : find_tracked_item(ledger_items(c, type), id));
	return s != NULL && !s->is_live;
}

/* ---- states ---- */

static void write_ledger_state(const struct ledger_content *c, uint32_t number, char state_r[LEDGER_STATE_MAX])
{
	const struct ledger_entry *branch;
	struct ledger_walk w;

	ledger_tree_walk(c, LEDGER_BRANCHES, number, false, &w);
	branch = ledger_tree_next(&w);
	(void)snprintf(state_r, LEDGER_STATE_MAX, "%0*" PRIx32 "-%" PRIu32, TAG_DIGITS,
	               branch != NULL ? branch->value : 0, number);
}

static bool read_ledger_state(const struct ledger_content *c, struct bytes state, uint32_t *number_r)
{
	char expected[LEDGER_STATE_MAX];
	uint64_t number;

	if (!bytes_to_u64(bytes_from(state, TAG_DIGITS + 1), c->number, &number))
		return false;
	*number_r = (uint32_t)number;
	write_ledger_state(c, *number_r, expected);
	return bytes_equal_str(state, expected);
}

void ledger_state(const struct ledger *l, const char *name, char state_r[LEDGER_STATE_MAX])
{
	const struct ledger_content *c = ledger_content(l);
	const uint32_t type = find_ledger_type(c, name);

	write_ledger_state(c, type < c->type_count ? c->types[type].state : 0, state_r);
}

static const char *id_of_changed(const struct ledger_content *c, uint32_t type, uint32_t object, struct arena *a)
{
	char *thread_id;

	if (type != LEDGER_TYPE_THREAD)
		return arena_str(a, bytes_of(type == LEDGER_TYPE_EMAIL ? ledger_email(&c->l, object)->id
		                                                       : c->types[type].items[object].id));
	thread_id = arena_alloc(a, LEDGER_THREAD_ID_MAX);
	ledger_thread_id(&c->l, object, thread_id);
	return thread_id;
}

/* An object that is new to the client is reported where it was created, so that it is never updated on a later page
 * without having been created. Any other is reported where it last changed. */
static bool is_reported_at(const struct ledger_stamp *s, uint32_t number, uint32_t since)
{
	if (!s->is_live)
		return number == s->changed && s->first <= since;
	return number == (s->created > since ? s->created : s->changed);
}

bool ledger_changes(const struct ledger *l, const char *name, struct bytes state, size_t max, struct arena *a,
                    struct ledger_changes *changes_r)
{
	const struct ledger_content *c = ledger_content(l);
	const uint32_t type = find_ledger_type(c, name);
	const struct ledger_type *t = &c->types[type];
	const bool is_next_page = bytes_ends(state, BYTES_LIT(PAGE_MARK));
	/* An earlier page may have skipped a major change that a minor one has followed. */
	struct ledger_changes out = { .is_minor = type >= LEDGER_FIXED_TYPES && !is_next_page };
	struct ledger_walk w;
	uint32_t since, reached;
	size_t cap = 0;

	state.n -= is_next_page;
	if (type == c->type_count || !read_ledger_state(c, state, &since) || since < t->floor)
		return false;
	reached = since;
	ledger_tree_walk(c, LEDGER_HISTORY + type, since, true, &w);
	for (const struct ledger_entry *event; (event = ledger_tree_next(&w)) != NULL;) {
		const struct ledger_stamp *s = ledger_stamp_of(c, type, event->value);

		if (s == NULL || !is_reported_at(s, (uint32_t)event->key, since))
			continue;
		out.has_more = out.count == max;
		if (out.has_more)
			break;
		out.at = arena_grow(a, out.at, out.count, &cap, sizeof(*out.at));
		out.at[out.count++] = (struct ledger_change){
			.kind = !s->is_live          ? LEDGER_DESTROYED
			        : s->created > since ? LEDGER_CREATED
			                             : LEDGER_UPDATED,
			.id = id_of_changed(c, type, event->value, a),
			.index = event->value,
		};
		reached = (uint32_t)event->key;
	}
	for (size_t i = 0; i < out.count && out.is_minor; i++)
		out.is_minor = out.at[i].kind != LEDGER_UPDATED || t->items[out.at[i].index].major <= since;
	write_ledger_state(c, out.has_more ? reached : t->state, out.state);
	if (out.has_more)
		memcpy(strchr(out.state, '\0'), PAGE_MARK, sizeof(PAGE_MARK));
	*changes_r = out;
	return true;
}
