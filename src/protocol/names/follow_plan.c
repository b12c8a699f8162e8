/* follow_plan.c - compares a user's records with their subscriptions, and then with the folders that they can see. */
#include "follow_plan.h"

#include <inttypes.h>
#include <xxhash.h>

#include "cursor.h"
#include "map.h"
#include "names.h"
#include "order.h"

/* The records of folders that are gone must leave room for new ones. */
#define FOLLOW_MAX_GONE (FOLLOW_MAX_RECORDS / 2)
#define FOLLOW_RECORD_SIZE 17
#define NO_FOLLOWED_NAME 0

/* These numbers are stored. */
enum follow_choice {
	FOLLOW_HIDDEN = 0,    /* the user has unsubscribed */
	FOLLOW_CHOSEN = 1,    /* the user has subscribed */
	FOLLOW_AUTOMATIC = 2, /* the server has subscribed them */
};

struct follow_record {
	uint64_t id; /* first, for order_u64() */
	/* Only a hash is stored, so that nothing remains of the folder of a purged user. */
	uint64_t name;
	enum follow_choice choice;
	bool was_automatic; /* as it is stored */
	bool is_seen, is_dropped;
};

struct follow_planner {
	const struct follow_request *request;
	const struct follow_state *state;
	struct arena *arena;
	struct seen_folder *folders;
	size_t folder_count;
	struct follow_record *records;
	size_t record_count;
	struct map subscriptions; /* by the hash of the name */
	struct map by_id;         /* records */
	struct map by_former_name;
	struct map settled; /* the hashes of the names whose subscription is decided */
	struct follow_plan plan;
};

void follow_list_add(struct buffer *list, const struct seen_folder *f)
{
	buffer_addf(list, "%016" PRIx64 " %c ", f->id, f->is_granted ? 'G' : 'P');
	buffer_add(list, f->name);
	buffer_add_u8(list, '\n');
}

static bool read_seen_folder(struct bytes line, struct seen_folder *f_r)
{
	uint8_t id[8];

	if (!bytes_read_hex(bytes_cut(&line, ' '), id, sizeof(id)))
		return false;
	f_r->id = bytes_read_be(bytes_make(id, sizeof(id)));
	f_r->is_granted = bytes_equal_str(bytes_cut(&line, ' '), "G");
	f_r->name = line;
	return line.n > 0 && line.n <= NAMES_MAX;
}

static uint64_t followed_name_hash(struct bytes name)
{
	return XXH3_64bits(name.p, name.n) | 1;
}

/* Two servers can list one folder while it moves. Servers answer at different times, so two folders can also have one
 * name. The first one counts. */
static void read_seen_folders(struct follow_planner *p)
{
	struct map ids = { 0 }, names = { 0 };
	size_t lines = 1;

	for (size_t i = 0; i < p->request->list.n; i++)
		lines += p->request->list.p[i] == '\n';
	p->folders = arena_array(p->arena, lines, sizeof(*p->folders));
	for (struct bytes rest = p->request->list; rest.n > 0;) {
		struct seen_folder *f = &p->folders[p->folder_count];

		if (!read_seen_folder(bytes_cut(&rest, '\n'), f))
			continue;
		if (map_put_u64(&ids, f->id, f) == NULL && map_put(&names, f->name, f) == NULL)
			p->folder_count++;
	}
	map_fini(&ids);
	map_fini(&names);
}

static struct bytes *subscription_with_hash(const struct follow_planner *p, uint64_t name)
{
	return map_get_u64(&p->subscriptions, name);
}

/* A subscription that differs from its record was changed by the user. */
static void learn_choice(struct follow_planner *p, struct follow_record *r)
{
	if (r->name == NO_FOLLOWED_NAME)
		return;
	(void)map_put_u64(&p->by_former_name, r->name, r);
	if (subscription_with_hash(p, r->name) == NULL)
		r->choice = FOLLOW_HIDDEN;
	else if (r->choice == FOLLOW_HIDDEN)
		r->choice = FOLLOW_CHOSEN;
}

static void read_follow_records(struct follow_planner *p)
{
	struct cursor c = cursor_of(p->state->records);
	uint64_t id, name;
	uint8_t choice;

	p->records = arena_array(p->arena, cursor_left(&c) / FOLLOW_RECORD_SIZE + p->folder_count, sizeof(*p->records));
	while (cursor_u64le(&c, &id) && cursor_u64le(&c, &name) && cursor_u8(&c, &choice)) {
		struct follow_record *r = &p->records[p->record_count++];

		*r = (struct follow_record){ .id = id, .name = name };
		r->choice = choice <= FOLLOW_AUTOMATIC ? (enum follow_choice)choice : FOLLOW_CHOSEN;
		r->was_automatic = r->choice == FOLLOW_AUTOMATIC;
		(void)map_put_u64(&p->by_id, id, r);
		learn_choice(p, r);
	}
}

enum follow_origin follow_origin_of(struct bytes records, struct bytes name)
{
	const uint64_t wanted = followed_name_hash(name);
	struct cursor c = cursor_of(records);
	uint64_t id, hash;
	uint8_t choice;

	while (cursor_u64le(&c, &id) && cursor_u64le(&c, &hash) && cursor_u8(&c, &choice)) {
		if (hash == wanted)
			return choice == FOLLOW_AUTOMATIC ? FOLLOW_BY_SERVER : FOLLOW_BY_USER;
	}
	return FOLLOW_UNRECORDED;
}

/* Whether the user has subscribed to NAME, and has not meant a folder that has another record. */
static bool has_chosen_name(const struct follow_planner *p, uint64_t name)
{
	return subscription_with_hash(p, name) != NULL && map_get_u64(&p->by_former_name, name) == NULL;
}

/* A subscription that the user has made outlasts its folder (RFC 9051 section 6.3.7), and applies to the next one. */
static bool inherits_subscription(const struct follow_planner *p, uint64_t name)
{
	const struct follow_record *former = map_get_u64(&p->by_former_name, name);

	return former != NULL && former->choice == FOLLOW_CHOSEN && !former->is_seen;
}

/* NULL: the folder is not followed. */
static struct follow_record *begin_following(struct follow_planner *p, const struct seen_folder *f, uint64_t name)
{
	const bool is_chosen = has_chosen_name(p, name) || inherits_subscription(p, name);
	const bool is_wanted = is_chosen || f->is_granted || p->request->scope == FOLLOW_SUBSCRIBE;
	struct follow_record *r;

	if (!is_wanted || p->record_count >= FOLLOW_MAX_RECORDS)
		return NULL;
	r = &p->records[p->record_count++];
	*r = (struct follow_record){ .id = f->id, .name = NO_FOLLOWED_NAME, .is_seen = true };
	r->choice = is_chosen ? FOLLOW_CHOSEN : FOLLOW_AUTOMATIC;
	return r;
}

static void plan_subscription(struct follow_planner *p, struct bytes name, bool is_on)
{
	const uint64_t hash = followed_name_hash(name);
	const bool was_on = subscription_with_hash(p, hash) != NULL;

	if (map_put_u64(&p->settled, hash, p) != NULL || is_on == was_on)
		return;
	if (is_on)
		p->plan.added[p->plan.added_count++] = name;
	else
		p->plan.removed[p->plan.removed_count++] = name;
}

static void follow_seen_folder(struct follow_planner *p, const struct seen_folder *f)
{
	const uint64_t name = followed_name_hash(f->name);
	struct follow_record *former = map_get_u64(&p->by_former_name, name);
	struct follow_record *r = map_get_u64(&p->by_id, f->id);

	if (r == NULL) {
		r = begin_following(p, f, name);
	} else if (r->name != name && has_chosen_name(p, name)) {
		/* The subscription has moved already, as it does when the folder's owner is renamed. */
		r->choice = r->was_automatic ? FOLLOW_AUTOMATIC : FOLLOW_CHOSEN;
	}
	if (former != NULL && former != r && !former->is_seen)
		former->name = NO_FOLLOWED_NAME;
	if (r != NULL)
		r->name = name;

	if (p->request->scope != FOLLOW_ALL) {
		/* The user's own command changes the subscription. */
		(void)map_put_u64(&p->settled, name, p);
		if (r != NULL)
			r->choice = p->request->scope == FOLLOW_SUBSCRIBE ? FOLLOW_CHOSEN : FOLLOW_HIDDEN;
	} else if (r != NULL) {
		plan_subscription(p, f->name, r->choice != FOLLOW_HIDDEN);
	} else if (former != NULL) {
		plan_subscription(p, f->name, false);
	}
}

/* End the subscriptions to the former names of renamed folders. */
static void leave_former_names(struct follow_planner *p)
{
	MAP_EACH (entry, &p->by_former_name) {
		const struct follow_record *r = entry.value;
		const struct bytes *name = map_get(&p->subscriptions, entry.key);

		if (r->is_seen && name != NULL)
			plan_subscription(p, *name, false);
	}
}

static bool has_all_folders(const struct follow_planner *p)
{
	size_t count = 0;

	for (size_t i = 0; i < p->folder_count; i++)
		count += !names_is_in_tree(p->folders[i].name, p->state->inbox);
	return count >= p->request->expected;
}

/* The folder may be deleted, or only be closed to the user. Their own choice is kept for the second case. */
static void leave_gone_folders(struct follow_planner *p)
{
	size_t kept = 0;

	for (struct follow_record *r = p->records; r < p->records + p->record_count; r++) {
		const struct bytes *name = subscription_with_hash(p, r->name);

		if (r->is_seen)
			continue;
		/* One of the user's own folders is gone when it has joined the partition of their INBOX. */
		if (name != NULL && names_is_in_tree(*name, p->state->inbox)) {
			r->is_dropped = true;
			continue;
		}
		if (r->choice == FOLLOW_AUTOMATIC && name != NULL)
			plan_subscription(p, *name, false);
		if (r->choice == FOLLOW_AUTOMATIC || (r->choice == FOLLOW_CHOSEN && name == NULL))
			r->is_dropped = true;
		else
			r->is_dropped = ++kept > FOLLOW_MAX_GONE;
	}
}

/* Clients unsubscribe from names that they find missing. That is no choice of the user about the folder. */
static void forget_missing_name(struct follow_planner *p)
{
	struct follow_record *r = map_get_u64(&p->by_former_name, followed_name_hash(p->request->name));

	if (r != NULL)
		r->name = NO_FOLLOWED_NAME;
}

static struct bytes write_follow_records(struct follow_planner *p)
{
	struct buffer stored = { 0 };

	order_sort(p->records, p->record_count, sizeof(*p->records), order_u64);
	for (const struct follow_record *r = p->records; r < p->records + p->record_count; r++) {
		if (r->is_dropped)
			continue;
		buffer_add_u64le(&stored, r->id);
		buffer_add_u64le(&stored, r->name);
		buffer_add_u8(&stored, (uint8_t)r->choice);
	}
	return arena_adopt(p->arena, &stored);
}

struct follow_plan follow_plan_make(const struct follow_request *request, const struct follow_state *state,
                                    struct arena *a)
{
	struct follow_planner p = { .request = request, .state = state, .arena = a };
	struct bytes *subscriptions = arena_array(a, state->subscription_count, sizeof(*subscriptions));

	for (size_t i = 0; i < state->subscription_count; i++) {
		subscriptions[i] = state->subscriptions[i];
		(void)map_put_u64(&p.subscriptions, followed_name_hash(subscriptions[i]), &subscriptions[i]);
	}
	read_seen_folders(&p);
	read_follow_records(&p);
	p.plan.added = arena_array(a, p.folder_count, sizeof(*p.plan.added));
	p.plan.removed = arena_array(a, state->subscription_count, sizeof(*p.plan.removed));

	for (size_t i = 0; i < p.folder_count; i++) {
		struct follow_record *r = map_get_u64(&p.by_id, p.folders[i].id);

		if (r != NULL)
			r->is_seen = true;
	}
	for (size_t i = 0; i < p.folder_count; i++)
		follow_seen_folder(&p, &p.folders[i]);
	leave_former_names(&p);
	if (request->scope == FOLLOW_ALL && has_all_folders(&p))
		leave_gone_folders(&p);
	if (request->scope == FOLLOW_UNSUBSCRIBE && p.folder_count == 0 && request->expected == 0)
		forget_missing_name(&p);

	p.plan.records = write_follow_records(&p);
	map_fini(&p.subscriptions);
	map_fini(&p.by_id);
	map_fini(&p.by_former_name);
	map_fini(&p.settled);
	return p.plan;
}
