/* test_ledger.c - a ledger follows random changes of a store. After each, it is compared with a new ledger, with its
 * own log and its snapshot, and with a client that has only been told its changes. */
#include "mail_fixture.h"

#include "cursor.h"
#include "ledger_cache.h"
#include "ledger_private.h"
#include "words.h"

#define ROOT "user.bob"
#define STEPS 250
#define MAX_EMAILS 40

static const char *const folder_names[] = { ROOT, ROOT ".A", ROOT ".B", ROOT ".B.C" };

static void follow(struct ledger_content *c)
{
	struct fault why = { 0 };
	struct store_view *v = mail_view(&fx.bob, &why);
	struct mail_error e;

	if (c->type_count == 0) {
		ledger_content_init(c);
		ledger_begin_history(c);
	}
	assert_int_equal(ledger_follow(c, &fx.bob, v, BYTES_LIT(ROOT), &why, &e), LEDGER_FOLLOWED);
	assert_int_equal(why.kind, FAULT_NONE);
	store_view_close(&v);
}

static void add_letter(const char *folder, const char *subject, unsigned number, unsigned parent)
{
	char text[256];

	(void)snprintf(text, sizeof(text), "Subject: %s\r\nMessage-ID: <%u@x>\r\nReferences: <%u@x>\r\n\r\ntext\r\n",
	               subject, number, parent);
	(void)fixture_append(&fx.bob, folder, text, 0);
}

static bool pick_messages(const char *folder, unsigned *seed, struct uid_range *uids, struct message_set *set)
{
	struct fault why;
	struct store_view *v = mail_view(&fx.bob, &why);
	struct mailbox m;
	const bool exists = store_view_mailbox(v, bytes_of(folder), &m, &why) == STORE_OK;

	if (exists) {
		uids->first = 1 + (uint32_t)rand_r(seed) % m.uidnext;
		uids->last = uids->first + (uint32_t)rand_r(seed) % 6;
		*set = (struct message_set){ .mailbox = mail_handle_of(&fx.bob, &m), .uids = uids, .uid_count = 1 };
	}
	store_view_close(&v);
	return exists;
}

static void change_something(unsigned *seed)
{
	const struct bytes keywords[] = { BYTES_LIT("Work"), BYTES_LIT("$Junk") };
	const char *folder = folder_names[rand_r(seed) % 4], *other = folder_names[rand_r(seed) % 4];
	const unsigned number = (unsigned)rand_r(seed) % MAX_EMAILS, what = (unsigned)rand_r(seed) % 20;
	struct uid_range uids;
	struct message_set set;

	if (!pick_messages(folder, seed, &uids, &set)) {
		(void)fixture_create(&fx.bob, folder, PARTITION_NONE);
		return;
	}
	if (what < 6) {
		add_letter(folder, number % 2 ? "Re: odd" : "even", number, number / 4);
		return;
	}
	if (what < 12) {
		const struct flag_change change = { (enum intent_store_how)(rand_r(seed) % 3),
			                            (uint32_t)rand_r(seed) & IMAP_FLAGS_ALL, keywords + what % 2,
			                            number % 2 };

		mail_store(&fx.bob, &set, &change, fixture_done);
	} else if (what < 16) {
		mail_copy(&fx.bob, &(struct mail_copy){ .source = set, .target = bytes_of(other), .is_move = what % 2 },
		          fixture_done);
	} else if (what < 19) {
		mail_expunge(&fx.bob, &set, false, fixture_done);
	} else {
		mail_delete(&fx.bob, bytes_of(folder), fixture_done);
	}
	fixture_wait();
}

/* The keywords and folders of a live email, in A. */
static char *describe_email(const struct ledger *l, uint32_t email, struct arena *a)
{
	uint64_t folders = 0;

	for (uint32_t f = 1; f < l->folder_count; f++)
		folders += ledger_is_in_folder(l, email, f) ? map_hash(bytes_of(l->folders[f].id)) : 0;
	return arena_printf(a, "%.*s in %llx", BYTES_FMT(ledger_keywords(l, ledger_email(l, email)->keywords)),
	                    (unsigned long long)folders);
}

/* The emails of FOLDER by arrival, until the call after the next. The order is checked in both directions. */
static const uint32_t *by_arrival(const struct ledger *l, uint32_t folder, size_t *count_r)
{
	static uint32_t lists[2][MAX_EMAILS + 1], turn;
	uint32_t *list = lists[turn++ % 2];
	struct ledger_walk w;

	ledger_by_arrival(l, folder, true, &w);
	for (*count_r = 0; (list[*count_r] = ledger_next_email(&w)) != 0; ++*count_r)
		assert_true(*count_r < MAX_EMAILS && (folder == 0 || ledger_is_in_folder(l, list[*count_r], folder)));
	ledger_by_arrival(l, folder, false, &w);
	for (size_t i = *count_r; i-- > 0;) {
		const struct ledger_email *e = ledger_email(l, list[i]),
					  *before = ledger_email(l, i > 0 ? list[i - 1] : 0);

		assert_int_equal(ledger_next_email(&w), list[i]);
		assert_int_equal(ledger_find_email(l, bytes_of(e->id)), list[i]);
		assert_true(before->received != e->received ? before->received < e->received
		                                            : strcmp(before->id, e->id) < 0);
	}
	assert_int_equal(*count_r, folder != 0 ? l->folders[folder].emails : l->live_emails);
	return list;
}

static void assert_counts(const struct ledger *l, uint32_t folder)
{
	uint32_t counts[4] = { 0 }, live_threads = 0;
	size_t count;

	(void)by_arrival(l, folder, &count);
	for (uint32_t thread = 1; thread < l->thread_count; thread++) {
		uint32_t emails = 0, unread = 0;

		for (uint32_t i = 1; i < l->email_count; i++) {
			const struct bytes keywords = ledger_keywords(l, ledger_email(l, i)->keywords);

			if (ledger_email(l, i)->thread != thread || !ledger_is_in_folder(l, i, folder))
				continue;
			emails++;
			unread += !words_have(keywords, BYTES_LIT("$seen")) &&
			          !words_have(keywords, BYTES_LIT("$draft"));
		}
		live_threads += ledger_thread(l, thread)->stamp.is_live;
		counts[0] += emails;
		counts[1] += unread;
		counts[2] += emails > 0;
		counts[3] += unread > 0;
	}
	assert_int_equal(live_threads, l->live_threads);
	assert_memory_equal(counts, &l->folders[folder].emails, sizeof(counts));
}

static void assert_same_emails(struct ledger_content *x, struct ledger_content *y, bool have_one_history)
{
	size_t count, other_count;
	const uint32_t *order = by_arrival(&x->l, 0, &count), *other = by_arrival(&y->l, 0, &other_count);
	char state[LEDGER_STATE_MAX], other_state[LEDGER_STATE_MAX];
	struct arena a = { 0 };

	assert_int_equal(count, other_count);
	for (size_t i = 0; i < count; i++) {
		const struct ledger_email *e = ledger_email(&x->l, order[i]), *same = ledger_email(&y->l, other[i]);

		assert_string_equal(e->id, same->id);
		assert_string_equal(describe_email(&x->l, order[i], &a), describe_email(&y->l, other[i], &a));
		assert_true(!have_one_history ||
		            ledger_thread(&x->l, e->thread)->id == ledger_thread(&y->l, same->thread)->id);
	}
	for (uint32_t f = 1; f < y->l.folder_count; f++)
		assert_counts(&y->l, f);
	ledger_state(&x->l, LEDGER_EMAIL, state);
	ledger_state(&y->l, LEDGER_EMAIL, other_state);
	assert_int_equal(strcmp(state, other_state) == 0, have_one_history);
	arena_fini(&a);
}

struct follower {
	char state[LEDGER_STATE_MAX];
	struct map emails; /* id -> description */
	struct arena arena;
};

/* Apply one page of changes. Returns whether there are more. */
static bool read_page(struct follower *f, const struct ledger *l, size_t max)
{
	struct ledger_changes changes;

	assert_true(ledger_changes(l, LEDGER_EMAIL, bytes_of(f->state), max, &f->arena, &changes));
	assert_true(changes.count <= max);
	for (const struct ledger_change *c = changes.at; c != NULL && c < changes.at + changes.count; c++) {
		if (c->kind == LEDGER_DESTROYED)
			(void)map_take(&f->emails, bytes_of(c->id));
		else if (map_put(&f->emails, bytes_of(c->id), describe_email(l, c->index, &f->arena)) == NULL)
			assert_int_equal(c->kind, LEDGER_CREATED);
	}
	memcpy(f->state, changes.state, sizeof(f->state));
	return changes.has_more;
}

static void assert_follower(struct follower *f, struct ledger *l)
{
	size_t count;
	const uint32_t *order = by_arrival(l, 0, &count);

	assert_int_equal(f->emails.n, count);
	for (size_t i = 0; i < count; i++)
		assert_string_equal(map_get(&f->emails, bytes_of(ledger_email(l, order[i])->id)),
		                    describe_email(l, order[i], &f->arena));
}

/* Replace C by what its snapshot yields, whose log then continues. */
static void compact(struct ledger_content *c, uint32_t horizon)
{
	struct ledger_content next;
	struct buffer snapshot = { 0 };

	ledger_write_snapshot(c, horizon, &snapshot);
	ledger_content_init(&next);
	assert_true(ledger_replay(&next, buffer_bytes(&snapshot)));
	assert_same_emails(c, &next, true);
	next.pending = snapshot;
	ledger_content_fini(c);
	*c = next;
}

/* A stored image, and how much of its ledger's log that covers. */
static struct test_image {
	struct map pages;
	struct arena arena;
	struct buffer root;
	size_t log_bytes;
	unsigned reads, failing_read;
} image;

static bool read_test_page(void *arg, uint32_t table, uint32_t page, uint8_t *to)
{
	if (++image.reads == image.failing_read)
		return false;
	memcpy(to, map_get_u64(&image.pages, (uint64_t)table << 32 | page), LEDGER_PAGE_BYTES);
	return true;
}

static void store_image(struct ledger_content *c)
{
	struct ledger_pages *p = &c->l.pages;

	buffer_clear(&image.root);
	ledger_make_image(c, 1, &image.root);
	image.log_bytes = c->pending.n;
	for (uint32_t table = 0; table < p->table_count; table++) {
		for (uint32_t i = 0; i < p->tables[table].cap; i++) {
			const struct ledger_page *page = p->tables[table].at[i];

			if (page != NULL && page->is_dirty)
				(void)map_put_u64(&image.pages, (uint64_t)table << 32 | i,
				                  memcpy(arena_zalloc(&image.arena, LEDGER_PAGE_BYTES), page->data,
				                         page->size));
		}
	}
	p->read = read_test_page;
	ledger_pages_stored(p);
	ledger_drop_pages(p);
}

/* Make C_R from the image and the tail of LOG, and keep no page that can be read again. */
static bool open_image(struct ledger_content *c_r, const struct buffer *log)
{
	ledger_content_init(c_r);
	assert_true(ledger_open_image(c_r, buffer_bytes(&image.root), read_test_page, NULL));
	ledger_drop_pages(&c_r->l.pages);
	buffer_add(&c_r->pending, buffer_bytes(log));
	return ledger_replay(c_r, bytes_from(buffer_bytes(log), image.log_bytes));
}

static void free_image(void)
{
	map_fini(&image.pages);
	arena_fini(&image.arena);
	buffer_fini(&image.root);
	image = (struct test_image){ 0 };
}

static void a_ledger_equals_the_store_and_its_follower(void **state)
{
	struct ledger_content c = { 0 }, other = { 0 };
	struct follower f = { 0 };
	unsigned seed = 8621;

	(void)state;
	follow(&c);
	ledger_state(&c.l, LEDGER_EMAIL, f.state);
	for (int step = 0; step < STEPS; step++) {
		for (int n = rand_r(&seed) % 4; n >= 0; n--)
			change_something(&seed);
		follow(&c);
		follow(&other);
		assert_same_emails(&other, &c, false);
		ledger_content_fini(&other);
		ledger_content_init(&other);
		assert_true(ledger_replay(&other, buffer_bytes(&c.pending)));
		assert_same_emails(&c, &other, true);
		ledger_content_fini(&other);
		if (rand_r(&seed) % 10 == 0)
			compact(&c, 0);
		if (step >= STEPS / 4 && (!c.has_filed_hashes || step % 7 == 0))
			store_image(&c);
		if (step >= STEPS / 4 && step % 3 == 0) {
			assert_true(open_image(&other, &c.pending));
			assert_same_emails(&c, &other, true);
			ledger_content_fini(&c);
			c = other;
			other = (struct ledger_content){ 0 };
		}
		if (rand_r(&seed) % 2 == 0 && !read_page(&f, &c.l, 1 + (size_t)rand_r(&seed) % 12))
			assert_follower(&f, &c.l);
	}
	while (read_page(&f, &c.l, 3))
		continue;
	assert_follower(&f, &c.l);
	assert_true(f.emails.n > 5);
	free_image();
	map_fini(&f.emails);
	arena_fini(&f.arena);
	ledger_content_fini(&c);
}

#define TREE_KEYS 100000 /* enough for three levels */

static void the_tree_equals_an_array(void **state)
{
	static uint32_t values[TREE_KEYS];
	struct ledger_content c = { 0 };
	unsigned seed = 1;

	follow(&c);
	for (uint32_t round = 1; round <= 5; round++) {
		const bool is_ascending = round % 2;
		struct ledger_walk w;

		for (uint32_t i = 1; i < TREE_KEYS * 3 / 4; i++) {
			const uint32_t key = round < 3    ? i
			                     : round == 3 ? TREE_KEYS - i
			                                  : 1 + (uint32_t)rand_r(&seed) % (TREE_KEYS - 1);

			values[key] = round % 2 ? round + i : 0;
			(round % 2 ? ledger_tree_put
			           : ledger_tree_remove)(&c, (struct ledger_entry){ key, LEDGER_UIDS, values[key] });
		}
		store_image(&c);
		ledger_tree_walk(&c, LEDGER_UIDS, is_ascending ? 0 : TREE_KEYS, is_ascending, &w);
		for (uint32_t i = 1; i < TREE_KEYS; i++) {
			const uint32_t key = is_ascending ? i : TREE_KEYS - i;

			assert_int_equal(ledger_tree_get(&c, LEDGER_UIDS, key), values[key]);
			assert_true(values[key] == 0 || ledger_tree_next(&w)->key == key);
		}
		assert_null(ledger_tree_next(&w));
	}
	ledger_content_fini(&c);
	free_image();
}

static void any_lost_page_is_noticed_and_harmless(void **state)
{
	struct ledger_content c = { 0 }, read;
	unsigned seed = 5;

	for (unsigned i = 0; i < 400; i++)
		add_letter(ROOT, "many", 100 + i, 100 + i % 150);
	follow(&c);
	store_image(&c);
	for (int i = 0; i < 120; i++) {
		change_something(&seed);
		if (i < 8)
			follow(&c);
	}
	do {
		struct buffer text = { 0 };
		struct fault why = { 0 };
		struct store_view *v = mail_view(&fx.bob, &why);
		struct mail_error e;

		image.reads = 0;
		image.failing_read++;
		if (open_image(&read, &c.pending)) {
			(void)ledger_follow(&read, &fx.bob, v, BYTES_LIT(ROOT), &why, &e);
			ledger_write_snapshot(&read, 0, &text);
			ledger_make_image(&read, 1, &text);
		}
		assert_int_equal(ledger_is_intact(&read.l, &e), image.reads < image.failing_read);
		ledger_content_fini(&read);
		store_view_close(&v);
		buffer_fini(&text);
	} while (image.reads >= image.failing_read);
	assert_true(image.reads > 20);
	ledger_content_fini(&c);
	free_image();
}

static bool knows_state(const struct ledger_content *c, const char *state)
{
	struct ledger_changes changes;
	struct arena a = { 0 };
	const bool knows = ledger_changes(&c->l, LEDGER_EMAIL, bytes_of(state), 10, &a, &changes);

	arena_fini(&a);
	return knows;
}

static void a_state_of_lost_changes_is_not_taken_for_a_later_one(void **state)
{
	char before[LEDGER_STATE_MAX], lost[LEDGER_STATE_MAX];
	struct ledger_content old = { 0 }, next;

	(void)state;
	follow(&old);
	ledger_state(&old.l, LEDGER_EMAIL, before);
	ledger_content_init(&next);
	assert_true(ledger_replay(&next, buffer_bytes(&old.pending)));
	add_letter(ROOT, "one", 1, 0);
	follow(&old);
	ledger_state(&old.l, LEDGER_EMAIL, lost);
	add_letter(ROOT, "two", 2, 0);
	follow(&next);
	assert_true(next.number > old.number && knows_state(&next, before));
	assert_false(knows_state(&next, lost) || knows_state(&next, "") || knows_state(&next, "p"));
	ledger_content_fini(&old);
	ledger_content_fini(&next);
}

static void only_states_from_before_a_forgotten_email_expire(void **state)
{
	static const struct uid_range first = { 1, 1 };
	char before[LEDGER_STATE_MAX], after[LEDGER_STATE_MAX];
	struct ledger_content c = { 0 };
	uint32_t today;

	(void)state;
	add_letter(ROOT, "one", 1, 0);
	add_letter(ROOT, "two", 2, 0);
	follow(&c);
	ledger_state(&c.l, LEDGER_EMAIL, before);
	mail_expunge(&fx.bob,
	             &(struct message_set){ .mailbox = fixture_open(&fx.bob, ROOT), .uids = &first, .uid_count = 1 },
	             false, fixture_done);
	assert_int_equal(fixture_result(), MAIL_OK);
	follow(&c);
	ledger_state(&c.l, LEDGER_EMAIL, after);
	today = c.days.at[c.days.count - 1].key;
	ledger_emit(&c, (struct ledger_op){ LEDGER_OP_DAY, .n = { today + 40, c.number } });
	compact(&c, today - 1);
	assert_true(knows_state(&c, before));
	compact(&c, today + 10);
	assert_int_equal(c.l.email_count, 2);
	assert_true(knows_state(&c, after) && !knows_state(&c, before));
	ledger_content_fini(&c);
}

static void a_recent_state_outlives_any_number_of_loads(void **state)
{
	char first[LEDGER_STATE_MAX];
	struct ledger_content c = { 0 };

	(void)state;
	follow(&c);
	ledger_state(&c.l, LEDGER_EMAIL, first);
	add_letter(ROOT, "one", 1, 0);
	follow(&c);
	for (int i = 0; i < 5000; i++) {
		c.has_own_branch = false;
		ledger_touch_type(&c, LEDGER_TYPE_DELIVERY);
	}
	c.has_own_branch = false;
	add_letter(ROOT, "two", 2, 0);
	follow(&c);
	compact(&c, 0);
	assert_true(knows_state(&c, first));
	ledger_content_fini(&c);
}

static void a_long_thread_is_divided(void **state)
{
	struct ledger_content c = { 0 };

	(void)state;
	for (unsigned i = 1; i <= LEDGER_MAX_THREAD_SIZE + 3; i++)
		add_letter(ROOT, "Re: long", i, 1);
	follow(&c);
	assert_int_equal(c.l.thread_count, 3);
	assert_int_equal(ledger_thread(&c.l, 2)->size, 3);
	ledger_content_fini(&c);
}

static void a_damaged_log_is_refused_or_harmless(void **state)
{
	struct ledger_content c = { 0 }, read;
	unsigned seed = 1, refused = 0;

	(void)state;
	for (int i = 0; i < 60; i++) {
		change_something(&seed);
		follow(&c);
	}
	for (size_t at = 0; at < c.pending.n; at++) {
		const uint8_t byte = c.pending.p[at];

		c.pending.p[at] = (uint8_t)(rand_r(&seed) % 16);
		ledger_content_init(&read);
		refused += !ledger_replay(&read, buffer_bytes(&c.pending));
		ledger_content_fini(&read);
		c.pending.p[at] = byte;
	}
	assert_true(refused > 0);
	ledger_content_fini(&c);
}

/* ---- stored ledgers ---- */

#define LARGE_ITEMS 1000
#define LARGE_ID_BYTES 3000 /* together they need two entries */

struct visit {
	struct mail_task task;
	bool tracks, is_over;
	size_t loaded; /* bytes of memory after opening */
	enum mail_code code;
	char state[LEDGER_STATE_MAX];
};

static int entries_until_full; /* negative: the disk has room */

static void submit_until_full(struct mail_server *s, struct member_request *r)
{
	if (entries_until_full != 0) {
		entries_until_full--;
		fixture_submit(s, r);
		return;
	}
	r->answer = (struct intent_answer){ .result = STORE_NO_SPACE };
	r->had_no_effect = true;
	loop_post(fx.loop, r->done, r->arg);
}

static void run_visit(void *arg)
{
	struct visit *v = arg;
	struct ledger_item *items = arena_zalloc(&v->task.arena, LARGE_ITEMS * sizeof(*items));
	struct mail_error e;
	struct ledger *l = ledger_open(&v->task, BYTES_LIT(ROOT), BYTES_LIT("guest"), &e);

	v->loaded = l != NULL ? ledger_content_size(ledger_content(l)) : 0;
	for (int i = 0; v->tracks && i < LARGE_ITEMS; i++)
		items[i].id = bytes_of(arena_printf(&v->task.arena, "%0*d", LARGE_ID_BYTES, i));
	if (l != NULL && (!v->tracks || ledger_track(l, "Large", items, LARGE_ITEMS, &e)))
		ledger_state(l, "Large", v->state);
	else
		v->code = e.code;
	ledger_close(&l);
}

static void end_visit(void *arg)
{
	((struct visit *)arg)->is_over = true;
}

/* Open the ledger of USER, on a disk that has room for that many ENTRIES. */
static struct visit visit_ledger(const char *user, bool tracks, int entries)
{
	const struct mail_driver *usual = fx.server.driver;
	struct mail_driver driver = *usual;
	struct visit v = { .tracks = tracks };

	driver.submit = submit_until_full;
	fx.server.driver = &driver;
	entries_until_full = entries;
	mail_task_init(&v.task, &fx.shard, bytes_of(user), "test", "");
	mail_task_start(&v.task, run_visit, end_visit, &v);
	while (!v.is_over)
		(void)uv_run(loop_uv(fx.loop), UV_RUN_ONCE);
	mail_task_fini(&v.task);
	fx.server.driver = usual;
	return v;
}

/* Returns the memory that loading has taken. */
static size_t assert_stored_state(const char *state, int entries)
{
	ledger_cache_free(&fx.server.ledgers);
	fx.server.ledgers = ledger_cache_new();

	const struct visit v = visit_ledger("bob", false, entries);

	assert_string_equal(v.state, state);
	return v.loaded;
}

/* Without those of images. */
static size_t count_ledger_attributes(void)
{
	const mailbox_id_t mailbox = fixture_open(&fx.bob, ROOT).id;
	struct fault why;
	struct store_view *v = mail_view(&fx.bob, &why);
	struct view_attributes it;
	struct attribute of;
	size_t count = 0;

	store_view_attributes(v, mailbox, 0, BYTES_LIT(LEDGER_USER), &it);
	while (view_attributes_next(&it, &of))
		count += !bytes_starts(of.name, BYTES_LIT(LEDGER_IMAGE_MARK));
	view_attributes_end(&it);
	store_view_close(&v);
	return count;
}

static void interrupted_writes_lose_nothing_and_do_not_add_up(void **state)
{
	struct visit large;

	(void)state;
	(void)visit_ledger("bob", false, -1);
	(void)visit_ledger("bob", true, 1);
	assert_int_equal(count_ledger_attributes(), 1 + 1 + 4);
	assert_stored_state("00000000-0", 0);
	large = visit_ledger("bob", true, -1);
	assert_int_equal(count_ledger_attributes(), 1 + 1 + 6);
	for (int attempt = 0; attempt < 2; attempt++) { /* of a snapshot */
		assert_stored_state(large.state, 1);
		assert_int_equal(count_ledger_attributes(), 1 + 1 + 6 + 4);
	}
	assert_stored_state(large.state, -1);
	assert_int_equal(count_ledger_attributes(), 1 + 6);
	assert_stored_state(large.state, 0);
}

static void a_stranger_gets_no_ledger(void **state)
{
	(void)state;
	assert_int_equal(visit_ledger("fred", false, -1).code, MAIL_NO_MAILBOX);
	assert_int_equal(count_ledger_attributes(), 0);
}

/* Store the owner's head as NAME, with an earlier day. */
static void store_older_head(const char *name, uint64_t days)
{
	const mailbox_id_t mailbox = fixture_open(&fx.bob, ROOT).id;
	struct attribute_change change = { .user = BYTES_LIT(LEDGER_USER), .name = bytes_of(name), .is_set = true };
	const struct attribute own = { .user = change.user, .name = BYTES_LIT(LEDGER_OWNER "/head") };
	struct fault why;
	struct store_view *v = mail_view(&fx.bob, &why);
	struct buffer older = { 0 };
	struct arena a = { 0 };
	struct cursor from;
	uint64_t number;

	assert_int_equal(store_view_attribute(v, mailbox, &own, &change.value, &why), STORE_OK);
	from = cursor_of(change.value);
	for (int i = 0; cursor_varint(&from, &number); i++)
		buffer_add_varint(&older, i == 5 ? number - days : number);
	store_view_close(&v);
	change.value = buffer_bytes(&older);
	(void)run(fx.stores.stores[0],
	          (struct intent){ .op = INTENT_ATTRIBUTE,
	                           .attribute = { .name = BYTES_LIT(ROOT), .changes = { .at = &change, .count = 1 } } },
	          &a);
	buffer_fini(&older);
	arena_fini(&a);
}

static void only_ledgers_that_nobody_opens_expire(void **state)
{
	(void)state;
	(void)visit_ledger("bob", false, -1);
	store_older_head("recent/head", 80);
	store_older_head("unused/head", 100);
	store_older_head(LEDGER_OWNER "/head", 40);
	for (int visit = 0; visit < 2; visit++) { /* the first writes a new head */
		(void)visit_ledger("bob", false, 9);
		assert_int_equal(entries_until_full, 8 + visit);
	}
	(void)visit_ledger("bob", true, -1);
	(void)visit_ledger("bob", false, -1);
	assert_int_equal(count_ledger_attributes(), 1 + 6 + 1);
}

static void an_incomplete_image_is_replaced(void **state)
{
	const struct attribute_change removal = { .user = BYTES_LIT(LEDGER_USER), .name = BYTES_LIT("~own/9.000010") };
	const size_t little = 64 << 10;
	struct visit large = visit_ledger("bob", true, -1), again;
	struct arena a = { 0 };

	(void)visit_ledger("bob", false, 3); /* a snapshot, and the first of the image's two entries */
	assert_true(assert_stored_state(large.state, 0) > little);
	assert_stored_state(large.state, -1);
	assert_true(assert_stored_state(large.state, 0) < little);
	(void)run(fx.stores.stores[0],
	          (struct intent){
			  .op = INTENT_ATTRIBUTE,
			  .attribute = { .name = BYTES_LIT(ROOT), .changes = { .at = &removal, .count = 1 } } },
	          &a);
	assert_int_equal(visit_ledger("bob", true, -1).code, MAIL_INDEXING);
	for (int i = 0; i < 2; i++) {
		again = visit_ledger("bob", true, -1);
		assert_string_equal(again.state, large.state);
		assert_true(assert_stored_state(large.state, 0) < little);
	}
	arena_fini(&a);
}

static void store_stray_page(const char *name)
{
	const struct attribute_change change = {
		.user = BYTES_LIT(LEDGER_USER), .name = bytes_of(name), .value = BYTES_LIT("old"), .is_set = true
	};
	struct arena a = { 0 };

	(void)run(fx.stores.stores[0],
	          (struct intent){ .op = INTENT_ATTRIBUTE,
	                           .attribute = { .name = BYTES_LIT(ROOT), .changes = { .at = &change, .count = 1 } } },
	          &a);
	arena_fini(&a);
}

static bool has_stored_page(const char *name)
{
	const mailbox_id_t mailbox = fixture_open(&fx.bob, ROOT).id;
	struct fault why;
	struct store_view *v = mail_view(&fx.bob, &why);
	const bool has = store_view_value(v, mailbox, 0, BYTES_LIT(LEDGER_USER), bytes_of(name)).n > 0;

	store_view_close(&v);
	return has;
}

static void pages_that_an_earlier_release_has_left_are_removed(void **state)
{
	const struct visit large = visit_ledger("bob", true, -1);

	store_older_head("plain/head", 0);
	store_stray_page("~plain/0.000000");
	store_stray_page("~gone/0.000000");
	(void)visit_ledger("bob", false, 2); /* only the snapshot */
	assert_false(has_stored_page("~plain/0.000000") || has_stored_page("~gone/0.000000"));
	store_stray_page("~own/0.000001");
	assert_true(has_stored_page("~own/0.000001"));
	assert_stored_state(large.state, -1);
	assert_true(has_stored_page("~own/0.000000") && has_stored_page("plain/head"));
	assert_false(has_stored_page("~own/0.000001"));
}

#define LEDGER_TEST(name) cmocka_unit_test_setup_teardown(name, fixture_setup, fixture_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		LEDGER_TEST(a_ledger_equals_the_store_and_its_follower),
		LEDGER_TEST(the_tree_equals_an_array),
		LEDGER_TEST(any_lost_page_is_noticed_and_harmless),
		LEDGER_TEST(a_state_of_lost_changes_is_not_taken_for_a_later_one),
		LEDGER_TEST(only_states_from_before_a_forgotten_email_expire),
		LEDGER_TEST(a_recent_state_outlives_any_number_of_loads),
		LEDGER_TEST(a_long_thread_is_divided),
		LEDGER_TEST(a_damaged_log_is_refused_or_harmless),
		LEDGER_TEST(interrupted_writes_lose_nothing_and_do_not_add_up),
		LEDGER_TEST(an_incomplete_image_is_replaced),
		LEDGER_TEST(pages_that_an_earlier_release_has_left_are_removed),
		LEDGER_TEST(a_stranger_gets_no_ledger),
		LEDGER_TEST(only_ledgers_that_nobody_opens_expire),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
