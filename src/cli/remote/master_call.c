/* master_call.c - each attempt of a call looks for the user's server and its master again. */
#include "master_call.h"

#include "clock.h"
#include "directory_link.h"
#include "location.h"
#include "master_wait.h"
#include "names.h"
#include "registry_remote.h"
#include "thread.h"
#include "user_domain.h"

#define CALL_PATIENCE_MS 20000
#define CALL_RETRY_US 200000

static bool find_called_account(void *arg, struct registry_txn *t, struct fault *why)
{
	struct master_call *r = arg;
	struct account a;

	if (!registry_remote_account(t, r->config, r->user, &a, why))
		return false;
	r->user = arena_str(&r->arena, bytes_of(a.name));
	r->head.user_id = r->head.account_id = arena_str(&r->arena, bytes_of(a.id));
	return true;
}

static bool find_called_root(struct master_call *r, struct fault *why)
{
	const struct names names = names_of(r->config, bytes_of(r->user), false);
	struct buffer root = { 0 }, owner = { 0 };
	const bool ok = user_job_inbox(r->config, r->user, false, &root, why);

	(void)names_owner(&names, buffer_bytes(&root), &owner);
	r->root = arena_adopt_str(&r->arena, &root);
	r->head.user = arena_adopt_str(&r->arena, &owner);
	return ok;
}

void master_call_open_server(struct master_call *r, const struct config *config, const char *server)
{
	char lane[ACCOUNT_ID_LENGTH + 1];

	*r = (struct master_call){ .config = config,
		                   .user = "",
		                   .patience_ms = CALL_PATIENCE_MS,
		                   .server = server,
		                   .head = { .user = "", .user_id = "", .account_id = "", .peer = "" } };
	account_new_id(lane);
	(void)bytes_read_hex(bytes_of(lane), r->head.lane, sizeof(r->head.lane));
}

bool master_call_open(struct master_call *r, const struct config *config, const char *user, struct fault *why)
{
	master_call_open_server(r, config, NULL);
	r->user = user;
	return registry_remote_if_kept(config, find_called_account, r, &r->is_too_old, why) && !r->is_too_old &&
	       find_called_root(r, why);
}

static void leave_master(struct master_call *r)
{
	masters_close(&r->masters);
	r->masters = (struct masters){ 0 };
	imap_client_free(&r->known_client);
	r->client = NULL;
}

void master_call_choose_server(struct master_call *r, const char *server)
{
	leave_master(r);
	r->server = server;
}

void master_call_close(struct master_call *r)
{
	leave_master(r);
	buffer_fini(&r->reply);
	arena_fini(&r->arena);
}

static void remember_members(struct known_members *known, const struct cluster *c, struct bytes server)
{
	const struct cluster_node *master = cluster_master(c, server);

	known->count = known->master = 0;
	for (size_t i = 0; i < c->member_count && known->count < MAX_KNOWN_MEMBERS; i++) {
		const struct cluster_node *member = &c->members[i];

		if (!location_same_server(bytes_of(member->server), server) || services_empty(&member->at))
			continue;
		if (member == master)
			known->master = known->count;
		known->at[known->count++] = member->at;
	}
}

/* The shared link connects only when it is needed, so the lack of a connection proves nothing. */
static bool is_directory_down(const struct config *config)
{
	struct fault ignored;

	return directory_link_connection(directory_link_shared()) == 0 && !directory_is_listening(config, &ignored);
}

/* A call tries each known member once, and counts that in TRIED. Members that are not master refuse it. */
static bool try_known_member(struct master_call *r, size_t *tried, struct fault *why)
{
	if (r->known == NULL || *tried >= r->known->count)
		return false;
	if (*tried == 0 && !is_directory_down(r->config))
		return false;
	++*tried;
	r->client = r->known_client = imap_admin_new(r->config, &r->known->at[r->known->master], why);
	return r->client != NULL;
}

/* R's client stays NULL, with WHY, while the server has no master. False: the directory has failed, or the
 * server is not worth waiting for. */
static bool find_called_master(struct master_call *r, struct fault *why)
{
	struct bytes location = bytes_of(r->server), server;

	if (!masters_open(&r->masters, r->config, why) ||
	    (r->server == NULL && !masters_locate(&r->masters, bytes_of(r->root), &location, why)))
		return false;
	if (location.n == 0)
		return fault_set(why, FAULT_LIMIT, "%s has no INBOX", r->user);
	server = location_of(location).server;
	r->client = masters_client(&r->masters, server, why);
	if (r->client != NULL && r->known != NULL)
		remember_members(r->known, &r->masters.cluster, server);
	return r->client != NULL || master_wait_is_allowed(server);
}

static void note_call_reply(void *reply, struct bytes response)
{
	const size_t line_size = bytes_find(response, '\n') + 1;
	struct buffer literal = { 0 };
	struct imap_response r;

	buffer_add(&literal, bytes_from(response, line_size));
	if (imap_response_parse(bytes_sub(response, 0, line_size), &r))
		call_reply_read(reply, &r, &literal);
	buffer_fini(&literal);
}

static bool send_call_once(struct master_call *r, struct bytes data, struct call_reply *reply, struct fault *why)
{
	struct buffer command = { 0 };
	bool ok;

	call_write_command(&command, &r->head, data.n);
	buffer_add(&command, data);
	call_reply_fini(reply);
	ok = imap_client_run(r->client, buffer_bytes(&command), note_call_reply, reply, why);
	r->head.attempt++;
	buffer_fini(&command);
	return ok;
}

static bool fail_as_too_old(struct master_call *r, struct fault *why)
{
	r->is_too_old = true;
	return fault_set(why, FAULT_LIMIT, "the server runs an earlier version of Roost");
}

/* Whether the attempt that has failed with WHY may succeed later. It improves WHY. */
static bool may_resend(struct master_call *r, struct fault *why)
{
	if (r->client == NULL || !imap_client_is_done(r->client))
		return why->kind == FAULT_TRANSIENT;
	if (imap_client_is_too_old(why) || why->code == IMAP_ERROR_FRONTENDS_ONLY)
		return fail_as_too_old(r, why);
	return why->code == IMAP_ERROR_NOT_MASTER || why->code == IMAP_ERROR_INDEXING;
}

static bool deliver_master_call(struct master_call *r, struct bytes data, struct call_reply *reply, struct fault *why)
{
	uint64_t deadline = 0;
	size_t tried = 0;

	while (r->client != NULL || try_known_member(r, &tried, why) || find_called_master(r, why)) {
		if (r->client != NULL && send_call_once(r, data, reply, why))
			return true;
		if (r->known_client != NULL)
			r->known->master = (r->known->master + 1) % r->known->count;
		if (deadline == 0)
			deadline = clock_mono_ms() + r->patience_ms;
		if (!may_resend(r, why) || clock_mono_ms() >= deadline)
			break;
		leave_master(r);
		thread_sleep_us(CALL_RETRY_US);
	}
	leave_master(r);
	return false;
}

static void explain_call_error(struct master_call *r, const json_t *error, struct fault *why)
{
	const struct bytes type = bytes_of(json_get_text(error, "type"));
	enum fault_kind kind = FAULT_OPERATOR;

	if (bytes_has_word(BYTES_LIT("notFound invalidArguments forbidden"), type))
		kind = FAULT_CLIENT;
	else if (bytes_has_word(BYTES_LIT("alreadyExists overQuota requestTooLarge"), type))
		kind = FAULT_LIMIT;
	else if (bytes_equal_str(type, "serverUnavailable"))
		kind = FAULT_TRANSIENT;
	r->is_missing = bytes_equal_str(type, "notFound");
	if (bytes_equal_str(type, "unknownMethod"))
		(void)fail_as_too_old(r, why);
	else
		(void)fault_set(why, kind, "%s",
		                error != NULL ? json_get_text(error, "description") : "the server sent no response");
}

json_t *master_call_send(struct master_call *r, const char *method, json_t *arguments, struct bytes data,
                         struct fault *why)
{
	struct call_reply reply = { 0 };
	const struct call_response *last;
	json_t *response;
	bool ok;

	r->is_missing = r->is_too_old = false;
	r->head.method = method;
	r->head.root = r->server == NULL ? r->root : "";
	r->head.arguments = arguments;
	r->head.time = clock_wall_s();
	r->head.attempt = 0;
	r->head.number++;
	ok = arguments != NULL ? deliver_master_call(r, data, &reply, why)
	                       : fault_set(why, FAULT_CLIENT, "a name is not valid UTF-8");
	json_decref(arguments);
	last = ok && reply.count > 0 ? &reply.responses[reply.count - 1] : NULL;
	response = last != NULL ? json_loadb((const char *)last->arguments.p, last->arguments.n, JSON_ALLOW_NUL, NULL)
	                        : NULL;
	if (ok && (response == NULL || call_is_error(last))) {
		explain_call_error(r, response, why);
		json_decref(response);
		response = NULL;
	}
	buffer_fini(&r->reply);
	r->reply = reply.data;
	reply.data = (struct buffer){ 0 };
	call_reply_fini(&reply);
	return response;
}
