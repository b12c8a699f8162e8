/* mail_fixture.h - a mail server on two plain stores, with one client, and without a member, a directory or a socket.
 *
 * A test runs on the fixture's loop thread, but outside the loop: it starts something, and calls fixture_wait(). Use
 * fixture_setup() and fixture_teardown() for each test. They create the INBOXes of fred and bob on the first partition,
 * and fred's folder FIXTURE_FAR on the second. */
#ifndef ROOST_UNIT_MAIL_FIXTURE_H
#define ROOST_UNIT_MAIL_FIXTURE_H

#include "../store_lib.h"

#include "intent_subject.h"
#include "loop_private.h"
#include "mail_append.h"
#include "mail_mailbox.h"

#define FIXTURE_FAR "user.fred.Far"

static struct fixture {
	struct config *cfg;
	struct store_set stores;
	struct mail_server server;
	struct loop *loop;
	struct shard shard;
	struct client client;
	struct mail_user fred, bob;
	size_t gate_passes;                    /* changes that have entered the gate and not left it */
	size_t comparisons;                    /* with the directory, that were asked for */
	bool holds_activation;                 /* the test answers the next one */
	struct member_directory_request *held; /* that activation, until it is answered */

	/* The last result of fixture_done(): */
	struct mail_error error;
	size_t message_count;
	uint32_t first_new_uid;
} fx;

/* ---- the driver ---- */

struct fixture_route {
	struct store_view *view;
	size_t partition;
};

static inline void fixture_locate(void *arg, const struct intent_subject *subject)
{
	struct fixture_route *r = arg;

	if (subject->kind == SUBJECT_ID) {
		r->partition = partition_of(*subject->id);
		*subject->id = untagged(*subject->id);
	} else if (subject->kind == SUBJECT_NEW_NAME) {
		r->partition = store_set_find(&fx.stores, subject->partition);
	} else if (store_view_partition(r->view, subject->name) != PARTITION_NONE) {
		r->partition = store_view_partition(r->view, subject->name);
	}
}

static inline void fixture_submit(struct mail_server *s, struct member_request *r)
{
	struct intent in = *r->intent;
	struct fault why;
	struct fixture_route route = { .view = store_set_view(s->stores, &why) };

	intent_each_subject(&in, fixture_locate, &route);
	store_view_close(&route.view);
	r->answer = run(s->stores->stores[route.partition], in, r->arena);
	r->answer.mailbox = tagged(route.partition, r->answer.mailbox);
	loop_post(fx.loop, r->done, r->arg);
}

/* The directory accepts every change, and knows no other server. */
static inline void fixture_call_directory(struct mail_server *s, struct member_directory_request *r)
{
	(void)s;
	r->outcome = MUPDATE_OUTCOME_OK;
	if (fx.holds_activation && r->verb == MEMBER_ACTIVATE) {
		fx.holds_activation = false;
		fx.held = r;
		return;
	}
	loop_post(fx.loop, r->done, r->arg);
}

static inline void fixture_compare_list(struct mail_server *s)
{
	(void)s;
	fx.comparisons++;
}

static inline void fixture_repair(struct mail_server *s, size_t partition, struct member_repair *r)
{
	(void)s;
	(void)partition;
	loop_post(fx.loop, r->done, r->arg);
}

static inline void fixture_mark_name(struct mail_server *s, struct bytes name)
{
	(void)s;
	(void)name;
}

static inline enum move_gate_state fixture_enter_gate(struct mail_server *s, struct move_gate_pass *p)
{
	(void)s;
	(void)p;
	fx.gate_passes++;
	return MOVE_GATE_OPEN;
}

static inline void fixture_leave_gate(struct mail_server *s, struct move_gate_pass *p)
{
	(void)s;
	(void)p;
	fx.gate_passes--;
}

static inline bool fixture_always(struct mail_server *s)
{
	(void)s;
	return true;
}

static inline enum name_lookup fixture_canonical_name(struct mail_server *s, struct bytes given, uint64_t waited_ms,
                                                      struct buffer *name_r)
{
	(void)s;
	(void)given;
	(void)waited_ms;
	(void)name_r;
	return NAME_LOOKUP_DONE;
}

static inline bool fixture_never(const struct mail_server *s)
{
	(void)s;
	return false;
}

static inline void fixture_arrived(struct mail_server *s, struct bytes user, mailbox_id_t from, bool is_move,
                                   const struct intent_answer *a)
{
	(void)s;
	(void)user;
	(void)from;
	(void)is_move;
	(void)a;
}

/* ---- for tests ---- */

/* Run the loop until the client waits for nothing but a held activation. */
static inline void fixture_wait(void)
{
	while (fx.client.waiting > (fx.held != NULL))
		(void)uv_run(loop_uv(fx.loop), UV_RUN_ONCE);
}

/* A mail_done_fn that records the result in the fixture. */
static inline void fixture_done(struct client *c, const struct mail_result *r)
{
	const bool has_answer = r->error.code == MAIL_OK && r->answer != NULL;

	(void)c;
	fx.error = r->error;
	fx.message_count = has_answer ? r->answer->message_count : 0;
	fx.first_new_uid = has_answer && r->answer->new_uid_count > 0 ? r->answer->new_uids[0].first : 0;
}

/* Wait for a change that was started with fixture_done(). */
static inline enum mail_code fixture_result(void)
{
	assert_true(fx.client.waiting > 0);
	fixture_wait();
	return fx.error.code;
}

/* The mailbox NAME, which must exist, as U has it. */
static inline struct mail_handle fixture_open(const struct mail_user *u, const char *name)
{
	struct fault why;
	struct store_view *v = mail_view(u, &why);
	struct mail_handle handle;
	struct mailbox m;

	assert_int_equal(store_view_mailbox(v, bytes_of(name), &m, &why), STORE_OK);
	handle = mail_handle_of(u, &m);
	store_view_close(&v);
	return handle;
}

static inline enum mail_code fixture_create(const struct mail_user *u, const char *name, size_t partition)
{
	mail_create(u, &(struct mail_new_mailbox){ .name = bytes_of(name), .partition = partition }, fixture_done);
	return fixture_result();
}

/* Append COUNT (at most 8) copies of TEXT in one change. The first one's UID is then fx.first_new_uid. */
static inline enum mail_code fixture_append_many(const struct mail_user *u, const char *name, const char *text,
                                                 uint32_t flags, size_t count)
{
	struct appended_message messages[8];
	struct mail_append append = { .target = bytes_of(name),
		                      .messages = messages,
		                      .count = count,
		                      .max_message = 1u << 20,
		                      .max_total = 8u << 20 };

	for (size_t i = 0; i < count; i++) {
		messages[i] = (struct appended_message){ .size = strlen(text), .flags = flags, .internaldate = 1000 };
		buffer_add_str(&append.bytes, text);
	}
	mail_append(u, &append, fixture_done);
	return fixture_result();
}

static inline enum mail_code fixture_append(const struct mail_user *u, const char *name, const char *text,
                                            uint32_t flags)
{
	return fixture_append_many(u, name, text, flags, 1);
}

static inline int fixture_setup(void **state)
{
	static const struct client_class class;
	static const struct mail_driver driver = {
		.submit = fixture_submit,
		.call_directory = fixture_call_directory,
		.repair = fixture_repair,
		.name_begin = fixture_mark_name,
		.name_end = fixture_mark_name,
		.compare_list = fixture_compare_list,
		.enter_gate = fixture_enter_gate,
		.leave_gate = fixture_leave_gate,
		.gate_is_idle = fixture_always,
		.may_serve = fixture_always,
		.canonical_name = fixture_canonical_name,
		.runs_event_scripts = fixture_never,
		.arrived = fixture_arrived,
	};
	struct mail_user admin;
	struct fault why;

	assert_int_equal(make_base(state), 0);
	fx = (struct fixture){ .cfg = config_parse(BYTES_LIT("servername: test\n"), "test.conf", &why),
		               .loop = loop_new(&why) };
	assert_non_null(fx.cfg);
	assert_non_null(fx.loop);
	fx.stores = (struct store_set){ .count = 2,
		                        .stores = { must_open("near"), must_open("far") },
		                        .names = { "default", "far" },
		                        .config = fx.cfg };
	for (size_t i = 0; i < fx.stores.count; i++) {
		const struct intent raise = { .op = INTENT_LEVEL, .level = { STORE_FORMAT_LEVEL } };
		struct arena a = { 0 };

		assert_int_equal(run(fx.stores.stores[i], raise, &a).result, STORE_OK);
		arena_fini(&a);
	}
	mail_server_init(&fx.server, fx.cfg, &fx.stores, &driver);
	inflight_configure(&fx.server.inflight, fx.cfg);
	shard_init(&fx.shard, &fx.server, fx.loop);
	fx.client.class = &class;
	client_init(&fx.client, &fx.shard, 1);
	fx.fred = mail_user_of(&fx.server, &fx.client, BYTES_LIT("fred"), false);
	fx.bob = mail_user_of(&fx.server, &fx.client, BYTES_LIT("bob"), false);
	admin = mail_user_of(&fx.server, &fx.client, BYTES_LIT("admin"), true);
	assert_int_equal(fixture_create(&admin, "user.fred", 0), MAIL_OK);
	assert_int_equal(fixture_create(&admin, "user.bob", 0), MAIL_OK);
	assert_int_equal(fixture_create(&admin, FIXTURE_FAR, 1), MAIL_OK);
	return 0;
}

static inline int fixture_teardown(void **state)
{
	client_fini(&fx.client);
	loop_stop(fx.loop);
	loop_run(fx.loop);
	loop_join(&fx.loop);
	shard_fini(&fx.shard);
	mail_server_fini(&fx.server);
	for (size_t i = 0; i < fx.stores.count; i++)
		store_close(&fx.stores.stores[i]);
	config_free(&fx.cfg);
	return drop_base(state);
}

#endif
