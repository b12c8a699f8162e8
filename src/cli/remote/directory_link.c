/* directory_link.c - keeps a command's connection to the directory, and runs blocking calls on it. The caller posts a
 * call to the link's loop and sleeps. Whatever ends the call posts settle_link(), because the client cannot be stopped
 * from its own callbacks. That function closes a connection that is no longer usable, and then wakes the caller. */
#include "directory_link.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "client_stream.h"
#include "host_lookup.h"
#include "loop_wait.h"
#include "net_address.h"
#include "site_naming.h"

#define LISTENING_PROBE_MS 1000
#define KEPT_CONNECTION_TEST_MS 1500
#define MAX_UNANSWERED_COMMANDS 200

struct directory_link {
	struct roster *roster;
	atomic_uint connection, level;

	pthread_mutex_t lock; /* a caller holds it for a whole call; it guards this group */
	struct config *config;
	struct tls_context *tls;
	struct loop *loop; /* NULL while the link is disconnected */
	struct completion settled;

	/* These belong to the loop. */
	struct mupdate_client *client;
	struct timer *deadline;
	struct directory_call *call;
	unsigned logins;
	bool must_close;
};

/* On the link's loop. */

static void close_link_connection(void *arg)
{
	struct directory_link *l = arg;

	l->connection = 0;
	mupdate_client_stop(&l->client);
	l->must_close = false;
}

static void settle_link(void *arg)
{
	struct directory_link *l = arg;

	if (l->call != NULL && !directory_call_is_over(l->call))
		return;
	if (l->must_close)
		close_link_connection(l);
	if (l->call != NULL) {
		l->call = NULL;
		timer_free(&l->deadline);
		completion_signal(&l->settled);
	}
}

bool directory_call_is_over(const struct directory_call *call)
{
	return call->outcome != DIRECTORY_PENDING;
}

void directory_call_end(struct directory_call *call, enum directory_outcome outcome)
{
	if (directory_call_is_over(call))
		return;
	call->outcome = outcome;
	/* A command that is still unanswered refers to the caller's memory. */
	if (outcome == DIRECTORY_LOST || outcome == DIRECTORY_LATE || call->is_open_ended)
		call->link->must_close = true;
	loop_post(loop_current(), settle_link, call->link);
}

void directory_call_set_timeout(struct directory_call *call, uint64_t ms)
{
	timer_start(call->link->deadline, ms, 0);
}

bool directory_call_send(struct directory_call *call, struct directory_command command, mupdate_done_fn *done,
                         void *arg)
{
	return mupdate_client_send(call->link->client, command.word, command.args, command.count, NULL, done, arg);
}

/* After XWATCH the directory sends events for as long as the connection lasts, but only a watching call wants them. */
static const struct mupdate_client_events *link_watcher(const struct directory_link *l)
{
	static const struct mupdate_client_events nobody;

	return l->call != NULL && !directory_call_is_over(l->call) && l->call->watch != NULL ? l->call->watch : &nobody;
}

static void pass_server(void *arg, struct bytes server, uint64_t epoch, struct bytes master, struct bytes in_sync)
{
	const struct directory_link *l = arg;

	if (link_watcher(l)->on_server != NULL)
		l->call->watch->on_server(l->call->arg, server, epoch, master, in_sync);
}

static void pass_node(void *arg, const struct node_line *node)
{
	const struct directory_link *l = arg;

	if (link_watcher(l)->on_node != NULL)
		l->call->watch->on_node(l->call->arg, node);
}

static void pass_awaited(void *arg, struct bytes servers)
{
	const struct directory_link *l = arg;

	if (link_watcher(l)->on_awaited != NULL)
		l->call->watch->on_awaited(l->call->arg, servers);
}

static void pass_job(void *arg, const struct user_job_line *job)
{
	const struct directory_link *l = arg;

	if (link_watcher(l)->on_user_job != NULL)
		l->call->watch->on_user_job(l->call->arg, job);
}

static void pass_end_of_jobs(void *arg)
{
	const struct directory_link *l = arg;

	if (link_watcher(l)->on_user_jobs != NULL)
		l->call->watch->on_user_jobs(l->call->arg);
}

static void pass_record(void *arg, struct bytes name, struct bytes location, bool is_active, struct bytes acl)
{
	const struct directory_call *call = arg;

	if (call->record != NULL && !directory_call_is_over(call))
		call->record(call->arg, name, location, is_active, acl);
}

static void ignore_update(void *arg, struct bytes name, struct bytes location, bool is_active, struct bytes acl) {}

static void ignore_deletion(void *arg, struct bytes name) {}

static void on_link_up(void *arg, bool is_roost)
{
	struct directory_link *l = arg;

	l->level = mupdate_client_level(l->client);
	l->connection = ++l->logins;
	if (l->call != NULL)
		directory_call_end(l->call, DIRECTORY_OK);
}

/* The client would connect again, but only a caller knows whether another connection is wanted. */
static void on_link_down(void *arg)
{
	struct directory_link *l = arg;

	l->connection = 0;
	l->must_close = true;
	if (l->call != NULL)
		directory_call_end(l->call, DIRECTORY_LOST);
	else
		loop_post(loop_current(), settle_link, l);
}

static void on_call_deadline(void *arg)
{
	struct directory_call *call = arg;

	/* The problem is empty except during a login. */
	if (call->text != NULL && !directory_call_is_over(call))
		buffer_add_str(call->text, mupdate_client_problem(call->link->client));
	directory_call_end(call, DIRECTORY_LATE);
}

static void make_call_current(struct directory_call *call)
{
	call->link->call = call;
	call->link->deadline = timer_new(loop_current(), on_call_deadline, call);
	directory_call_set_timeout(call, call->timeout_ms);
}

static void begin_link_login(void *arg)
{
	static const struct mupdate_client_events events = {
		.on_up = on_link_up,
		.on_down = on_link_down,
		.on_record = ignore_update,
		.on_deleted = ignore_deletion,
		.on_server = pass_server,
		.on_node = pass_node,
		.on_awaited = pass_awaited,
		.on_user_job = pass_job,
		.on_user_jobs = pass_end_of_jobs,
	};
	struct directory_call *call = arg;
	struct directory_link *l = call->link;
	const struct mupdate_client_options options = { .config = l->config,
		                                        .authzid = config_string(l->config, "mupdate_authzid"),
		                                        .tls = l->tls,
		                                        .roster = l->roster,
		                                        .events = &events,
		                                        .arg = l };

	make_call_current(call);
	l->client = mupdate_client_start(l->loop, &options);
}

static void send_call_commands(struct directory_call *call);

static void on_call_answer(void *arg, enum mupdate_outcome outcome, struct bytes text)
{
	struct directory_call *call = arg;

	if (outcome == MUPDATE_OUTCOME_LOST)
		directory_call_end(call, DIRECTORY_LOST);
	if (directory_call_is_over(call) || call->is_open_ended)
		return;
	if (call->refusal == DIRECTORY_OK && call->text != NULL) {
		buffer_clear(call->text);
		buffer_add(call->text, text);
	}
	if (call->refusal == DIRECTORY_OK && outcome != MUPDATE_OUTCOME_OK)
		call->refusal = outcome == MUPDATE_OUTCOME_NO ? DIRECTORY_REFUSED : DIRECTORY_UNKNOWN_COMMAND;
	call->unanswered--;
	directory_call_set_timeout(call, call->timeout_ms);
	send_call_commands(call);
}

/* The client is up, so it accepts every command. */
static void send_call_commands(struct directory_call *call)
{
	struct directory_link *l = call->link;

	for (; call->sent < call->count && call->unanswered < MAX_UNANSWERED_COMMANDS; call->unanswered++) {
		const struct directory_command *c = &call->commands[call->sent++];

		/* A command may use a backend's account. The directory takes the LIST of that server and a later NOOP
		 * for a complete report of its mailboxes, as Cyrus makes it. */
		if (strcmp(c->word, "LIST") == 0 && c->count > 0)
			l->must_close = true;
		(void)mupdate_client_send(l->client, c->word, c->args, c->count, pass_record, on_call_answer, call);
	}
	if (call->unanswered == 0)
		directory_call_end(call, call->refusal);
}

static void begin_link_call(void *arg)
{
	struct directory_call *call = arg;
	struct directory_link *l = call->link;

	make_call_current(call);
	if (l->connection == 0) {
		directory_call_end(call, DIRECTORY_LOST);
		return;
	}
	if (call->follows_changes)
		mupdate_client_follow_changes(l->client);
	if (call->watch != NULL && mupdate_client_watch(l->client, on_call_answer, call))
		call->unanswered++;
	send_call_commands(call);
}

/* On the caller's thread. The static functions need the lock. */

static enum directory_outcome await_link_call(struct directory_link *l, loop_fn *begin, struct directory_call *call)
{
	if (l->loop == NULL)
		return DIRECTORY_LOST;
	call->link = l;
	call->refusal = DIRECTORY_OK;
	loop_wait(l->loop, begin, call, &l->settled);
	return call->outcome;
}

static void stop_link(struct directory_link *l)
{
	if (l->loop != NULL) {
		loop_post(l->loop, close_link_connection, l);
		loop_stop(l->loop);
		loop_join(&l->loop);
	}
	tls_free(&l->tls);
	config_free(&l->config);
}

/* The lookups run concurrently, and do not count against the time for the login. False: no server has an address. */
static bool resolve_directory(const struct config *config, struct fault *why)
{
	struct host_addresses found;
	struct bytes word;
	bool ok = !config_word(config, "mupdate_server", 0, &word);

	for (int pass = 0; pass < 2; pass++) {
		for (size_t i = 0; !ok && config_word(config, "mupdate_server", i, &word); i++) {
			char *address = net_address_with_port(word, config_number(config, "mupdate_port"));

			if (!host_needs_lookup(address)) {
				ok = true;
			} else if (pass == 0) {
				host_lookup_start(address, HOST_FRESH_MS);
			} else {
				host_lookup_wait(address, NULL, NULL);
				ok = host_lookup_result(address, &found, why);
			}
			free(address);
		}
	}
	return ok || fault_context(why, "cannot query the mupdate server");
}

static bool start_link(struct directory_link *l, const struct config *config, struct fault *why)
{
	struct buffer packed = { 0 }, problem = { 0 };
	struct directory_call login = { .timeout_ms = DIRECTORY_CONNECT_MS, .text = &problem };
	bool ok;

	stop_link(l);
	if (!resolve_directory(config, why))
		return false;
	l->tls = tls_client_new(config_string(config, "tls_client_ca_file"), why);
	if (l->tls == NULL || (l->loop = loop_start("directory-link", why)) == NULL)
		return false;
	config_pack(config, &packed);
	l->config = config_unpack(buffer_bytes(&packed), config_path(config));
	explicit_bzero(packed.p, packed.n);
	ok = await_link_call(l, begin_link_login, &login) == DIRECTORY_OK ||
	     fault_set(why, FAULT_TRANSIENT, "cannot query the mupdate server: %.*s",
	               BYTES_FMT(buffer_bytes(&problem)));
	buffer_fini(&packed);
	buffer_fini(&problem);
	return ok;
}

static bool is_same_login(const struct config *a, const struct config *b)
{
	static const char *const keys[] = { "mupdate_authname", "mupdate_authzid", "mupdate_password",
		                            "tls_client_ca_file" };

	for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++) {
		if (!bytes_equal(bytes_of(config_string(a, keys[i])), bytes_of(config_string(b, keys[i]))))
			return false;
	}
	return bytes_equal(config_words(a, "mupdate_server"), config_words(b, "mupdate_server")) &&
	       config_number(a, "mupdate_port") == config_number(b, "mupdate_port");
}

/* Without the test, a change could be sent to a host that has vanished, and its outcome would be unknown. */
static bool can_keep_connection(struct directory_link *l, const struct config *config)
{
	const struct directory_command noop = { .word = "NOOP" };
	struct directory_call test = { .commands = &noop, .count = 1, .timeout_ms = KEPT_CONNECTION_TEST_MS };

	return l->connection != 0 && is_same_login(l->config, config) &&
	       await_link_call(l, begin_link_call, &test) == DIRECTORY_OK;
}

bool directory_link_connect(struct directory_link *l, const struct config *config, struct fault *why)
{
	struct bytes word;
	bool ok;

	if (!config_word(config, "mupdate_server", 0, &word))
		return config_fault(
			config, "mupdate_server", why,
			"is missing; use the configuration of a backend, a frontend or an administrator with -C");
	if (config_string(config, "mupdate_authname") == NULL)
		return config_fault(config, "mupdate_authname", why,
		                    "is missing; it is the account for logging in to the mupdate server");
	/* This may use the shared link, so it precedes the lock. */
	if (!site_naming_confirm(why))
		return false;
	(void)pthread_mutex_lock(&l->lock);
	ok = can_keep_connection(l, config) || start_link(l, config, why);
	(void)pthread_mutex_unlock(&l->lock);
	return ok;
}

enum directory_outcome directory_link_call(struct directory_link *l, struct directory_call *call)
{
	enum directory_outcome outcome;

	(void)pthread_mutex_lock(&l->lock);
	outcome = await_link_call(l, begin_link_call, call);
	(void)pthread_mutex_unlock(&l->lock);
	return outcome;
}

void directory_link_disconnect(struct directory_link *l)
{
	(void)pthread_mutex_lock(&l->lock);
	stop_link(l);
	(void)pthread_mutex_unlock(&l->lock);
}

unsigned directory_link_connection(const struct directory_link *l)
{
	return l->connection;
}

unsigned directory_link_level(const struct directory_link *l)
{
	return l->level;
}

struct directory_link *directory_link_shared(void)
{
	static struct directory_link shared = { .lock = PTHREAD_MUTEX_INITIALIZER };

	return &shared;
}

struct directory_link *directory_link_new(struct roster *roster)
{
	struct directory_link *l = must_calloc(1, sizeof(*l));

	(void)pthread_mutex_init(&l->lock, NULL);
	l->roster = roster;
	return l;
}

void directory_link_free(struct directory_link **l)
{
	if (*l == NULL)
		return;
	directory_link_disconnect(*l);
	(void)pthread_mutex_destroy(&(*l)->lock);
	free(*l);
	*l = NULL;
}

struct config *directory_config_of_one(const struct config *config, struct bytes server)
{
	char *address = bytes_to_str(server);
	struct buffer packed = { 0 };
	struct config *only;

	config_pack_setting("mupdate_server", address, &packed);
	config_pack(config, &packed);
	only = config_unpack(buffer_bytes(&packed), config_path(config));
	explicit_bzero(packed.p, packed.n);
	buffer_fini(&packed);
	free(address);
	return only;
}

bool directory_is_listening(const struct config *config, struct fault *why)
{
	struct bytes word;
	bool accepts = false;

	if (!resolve_directory(config, why))
		return false;
	for (size_t i = 0; !accepts && config_word(config, "mupdate_server", i, &word); i++) {
		char *address = net_address_with_port(word, config_number(config, "mupdate_port"));
		struct client_stream *s = client_stream_new(
			&(struct client_stream_options){ .scheme = "http",
		                                         .address = address,
		                                         .is_plain = true,
		                                         .open_timeout_ms = LISTENING_PROBE_MS });

		accepts = client_stream_open(s, NULL);
		client_stream_free(&s);
		free(address);
	}
	return accepts || fault_set(why, FAULT_TRANSIENT, "the mupdate server accepts no connection");
}
