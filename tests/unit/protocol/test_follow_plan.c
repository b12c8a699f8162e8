/* test_follow_plan.c - subscriptions follow folders through random shares, renames, deletions and choices. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "follow_plan.h"

#define NAME_COUNT 6
#define FOLDER_COUNT 4
#define NO_NAME NAME_COUNT
#define SEEDS 300
#define STEPS 60

static const char *const names[NAME_COUNT] = { "a", "b", "c", "user.bob", "user.bob.x", "user.freddy" };

/* The user's home. */
struct home {
	struct buffer records;
	bool is_subscribed[NAME_COUNT];
	unsigned writes;
};

static size_t number_of_name(struct bytes name)
{
	size_t i = 0;

	while (!bytes_equal_str(name, names[i]))
		i++;
	return i;
}

static void follow(struct home *h, const struct follow_request *request)
{
	struct bytes subscriptions[NAME_COUNT];
	struct follow_state state = { BYTES_LIT("user.fred"), buffer_bytes(&h->records), subscriptions, 0 };
	struct arena a = { 0 };
	struct follow_plan plan;

	for (size_t i = 0; i < NAME_COUNT; i++) {
		if (h->is_subscribed[i])
			subscriptions[state.subscription_count++] = bytes_of(names[i]);
	}
	plan = follow_plan_make(request, &state, &a);
	h->writes += plan.added_count + plan.removed_count > 0 || !bytes_equal(plan.records, state.records);
	for (size_t i = 0; i < plan.added_count; i++)
		h->is_subscribed[number_of_name(plan.added[i])] = true;
	for (size_t i = 0; i < plan.removed_count; i++)
		h->is_subscribed[number_of_name(plan.removed[i])] = false;
	buffer_clear(&h->records);
	buffer_add(&h->records, plan.records);
	arena_fini(&a);
}

static void follow_text(struct home *h, const char *list, uint32_t expected)
{
	follow(h, &(struct follow_request){ .list = bytes_of(list), .expected = expected });
}

struct folder {
	uint64_t id;
	size_t name;
	bool is_granted;
	bool is_hidden; /* by the user */
};

struct world {
	uint64_t random, last_id;
	struct folder folders[FOLDER_COUNT];
	struct home home;
	bool was_chosen[NAME_COUNT]; /* a subscription that the user has made may have been left under this name */
};

static size_t draw(struct world *w, size_t count)
{
	w->random = w->random * 6364136223846793005u + 1442695040888963407u;
	return (size_t)(w->random >> 33) % count;
}

static const struct folder *folder_named(const struct world *w, size_t name)
{
	for (const struct folder *f = w->folders; f < w->folders + FOLDER_COUNT; f++) {
		if (f->name == name)
			return f;
	}
	return NULL;
}

static size_t free_name(struct world *w)
{
	size_t name;

	do
		name = draw(w, NAME_COUNT);
	while (folder_named(w, name) != NULL);
	return name;
}

/* ONLY is NULL for all folders. The server of SILENT does not answer. */
static void follow_world(struct world *w, enum follow_scope scope, const struct folder *only,
                         const struct folder *silent)
{
	struct follow_request request = { .scope = scope, .name = bytes_of(only != NULL ? names[only->name] : NULL) };
	struct buffer list = { 0 };

	for (const struct folder *f = w->folders; f < w->folders + FOLDER_COUNT; f++) {
		if (!f->is_granted || (only != NULL && f != only))
			continue;
		request.expected++;
		if (f != silent)
			follow_list_add(&list, &(struct seen_folder){ f->id, true, bytes_of(names[f->name]) });
	}
	request.list = buffer_bytes(&list);
	follow(&w->home, &request);
	buffer_fini(&list);
}

static void check_list(struct world *w)
{
	unsigned writes;

	follow_world(w, FOLLOW_ALL, NULL, NULL);
	for (size_t name = 0; name < NAME_COUNT; name++) {
		const struct folder *f = folder_named(w, name);

		if (f != NULL && f->is_granted)
			assert_int_equal(w->home.is_subscribed[name], !f->is_hidden);
		else if (!w->was_chosen[name])
			assert_false(w->home.is_subscribed[name]);
	}
	writes = w->home.writes;
	follow_world(w, FOLLOW_ALL, NULL, NULL);
	assert_int_equal(w->home.writes, writes);
}

static void choose(struct world *w, struct folder *f, bool subscribes)
{
	follow_world(w, subscribes ? FOLLOW_SUBSCRIBE : FOLLOW_UNSUBSCRIBE, f, NULL);
	w->home.is_subscribed[f->name] = subscribes;
	f->is_hidden = !subscribes;
	for (size_t name = 0; subscribes && name < NAME_COUNT; name++)
		w->was_chosen[name] = true;
}

static void take_step(struct world *w, bool may_subscribe)
{
	struct folder *f = &w->folders[draw(w, FOLDER_COUNT)];

	switch (draw(w, 7)) {
	case 0:
		f->is_granted = !f->is_granted;
		break;
	case 1:
		f->name = free_name(w);
		break;
	case 2: /* deleted, and another one is created, perhaps under the same name */
		f->name = NO_NAME;
		*f = (struct folder){ .id = ++w->last_id, .name = free_name(w), .is_granted = draw(w, 2) == 0 };
		break;
	case 3:
		if (f->is_granted)
			choose(w, f, may_subscribe && draw(w, 2) == 0);
		break;
	case 4:
		follow_world(w, FOLLOW_ALL, NULL, f);
		break;
	default:
		check_list(w);
	}
}

static void lists_follow_random_changes(void **state)
{
	for (uint64_t seed = 1; seed <= SEEDS; seed++) {
		struct world w = { .random = seed };

		for (size_t i = 0; i < FOLDER_COUNT; i++)
			w.folders[i] = (struct folder){ .id = ++w.last_id, .name = i };
		for (unsigned step = 0; step < STEPS; step++)
			take_step(&w, seed % 2 == 0);
		check_list(&w);
		buffer_fini(&w.home.records);
	}
}

static void a_public_folder_is_followed_only_on_request(void **state)
{
	struct home h = { 0 };

	follow_text(&h, "0000000000000001 P a\n", 1);
	assert_int_equal(h.writes, 0);
	follow(&h,
	       &(struct follow_request){ FOLLOW_SUBSCRIBE, BYTES_LIT("a"), BYTES_LIT("0000000000000001 P a\n"), 1 });
	h.is_subscribed[0] = true;
	follow_text(&h, "0000000000000001 P b\n0000000000000002 P a\n", 2);
	assert_false(h.is_subscribed[0]);
	assert_true(h.is_subscribed[1]);
	follow_text(&h, "", 0);
	assert_true(h.is_subscribed[1]);
	buffer_fini(&h.records);
}

static void a_silent_server_hides_nothing(void **state)
{
	struct home h = { 0 };

	follow_text(&h, "0000000000000001 G a\n0000000000000002 G b\n", 2);
	follow_text(&h, "0000000000000001 G a\n0000000000000001 G a\nnonsense\n0000000000000003 G \n", 2);
	follow_text(&h, "", FOLLOW_COUNT_UNKNOWN);
	assert_true(h.is_subscribed[0] && h.is_subscribed[1]);
	follow_text(&h, "0000000000000001 G a\n", 1);
	assert_false(h.is_subscribed[1]);
	buffer_fini(&h.records);
}

/* Roundcube does that when it finds a subscription without a folder. */
static void unsubscribing_from_a_missing_name_is_no_choice(void **state)
{
	struct home h = { .is_subscribed = { true } };

	follow_text(&h, "0000000000000001 G a\n", 1);
	follow_text(&h, "", 0);
	follow(&h, &(struct follow_request){ .scope = FOLLOW_UNSUBSCRIBE, .name = BYTES_LIT("a") });
	h.is_subscribed[0] = false;
	follow_text(&h, "0000000000000001 G a\n", 1);
	assert_true(h.is_subscribed[0]);
	buffer_fini(&h.records);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(lists_follow_random_changes),
		cmocka_unit_test(a_public_folder_is_followed_only_on_request),
		cmocka_unit_test(a_silent_server_hides_nothing),
		cmocka_unit_test(unsubscribing_from_a_missing_name_is_no_choice),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
