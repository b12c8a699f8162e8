/* collection_remote.c - each attempt of a call looks for the user's server and its master again. */
#include "collection_remote.h"

#include <string.h>

#include "clock.h"
#include "command.h"
#include "dav_manage_wire.h"
#include "location.h"
#include "names.h"
#include "public_site.h"
#include "registry_remote.h"
#include "thread.h"
#include "user_job.h"

#define COLLECTION_PATIENCE_MS 20000
#define COLLECTION_RETRY_US 200000

struct manage_reply {
	json_t *response;
	bool is_error;
	struct buffer *data;
};

static bool find_collection_owner(void *arg, struct registry_txn *t, struct fault *why)
{
	struct collection_remote *r = arg;
	struct account a;

	if (!registry_remote_account(t, r->args->config, r->args->operands[0], &a, why))
		return false;
	r->user = arena_str(&r->arena, bytes_of(a.name));
	r->head.user_id = r->head.account_id = arena_str(&r->arena, bytes_of(a.id));
	return true;
}

static bool find_collection_root(struct collection_remote *r, struct fault *why)
{
	const struct names names = names_of(r->args->config, bytes_of(r->user), false);
	struct buffer root = { 0 }, owner = { 0 };
	const bool ok = user_job_inbox(r->args->config, r->user, false, &root, why);

	(void)names_owner(&names, buffer_bytes(&root), &owner);
	r->head.root = arena_str(&r->arena, buffer_bytes(&root));
	r->head.user = arena_str(&r->arena, buffer_bytes(&owner));
	buffer_fini(&root);
	buffer_fini(&owner);
	return ok;
}

bool collection_remote_open(struct collection_remote *r, const struct args *a, struct fault *why)
{
	const bool is_calendar = bytes_starts(bytes_of(a->command->name), BYTES_LIT("calendar"));
	const struct public_site site = public_site_of(a->config);
	struct buffer origin = { 0 };
	char lane[ACCOUNT_ID_LENGTH + 1];

	*r = (struct collection_remote){ .args = a,
		                         .is_calendar = is_calendar,
		                         .noun = is_calendar ? "calendar" : "address book",
		                         .id = a->operands[1],
		                         .head = { .peer = "", .method = DAV_MANAGE_CALL } };
	if (site.name.n > 0)
		public_site_add_origin(&site, &origin);
	r->origin = arena_str(&r->arena, buffer_bytes(&origin));
	buffer_fini(&origin);
	account_new_id(lane);
	(void)bytes_read_hex(bytes_of(lane), r->head.lane, sizeof(r->head.lane));
	return registry_remote_once(a->config, find_collection_owner, r, why) && find_collection_root(r, why);
}

static void leave_master(struct collection_remote *r)
{
	masters_close(&r->masters);
	r->masters = (struct masters){ 0 };
	r->client = NULL;
}

void collection_remote_close(struct collection_remote *r)
{
	leave_master(r);
	buffer_fini(&r->reply);
	arena_fini(&r->arena);
}

/* R's client stays NULL, with WHY, while the server has no master. False: the directory has failed. */
static bool find_owners_master(struct collection_remote *r, struct fault *why)
{
	struct bytes location;

	if (!masters_open(&r->masters, r->args->config, why) ||
	    !masters_locate(&r->masters, bytes_of(r->head.root), &location, why))
		return false;
	if (location.n == 0)
		return fault_set(why, FAULT_LIMIT, "%s has no INBOX", r->user);
	r->client = masters_client(&r->masters, location_of(location).server, why);
	return true;
}

static void note_manage_reply(void *arg, struct bytes line)
{
	struct manage_reply *reply = arg;
	const struct bytes literal = bytes_from(line, bytes_find(line, '\n') + 1);

	if (bytes_starts(line, BYTES_LIT("* XJMAPDATA "))) {
		buffer_add(reply->data, literal);
	} else if (bytes_starts(line, BYTES_LIT("* XJMAP "))) {
		json_decref(reply->response);
		reply->response = json_loadb((const char *)literal.p, literal.n, JSON_ALLOW_NUL, NULL);
		reply->is_error = bytes_starts(line, BYTES_LIT("* XJMAP error "));
	}
}

static bool send_manage_call(struct collection_remote *r, struct bytes data, struct manage_reply *reply,
                             struct fault *why)
{
	struct buffer head = { 0 }, command = { 0 };
	bool ok;

	jmap_head_write(&head, &r->head);
	buffer_addf(&command, "XJMAP CALL {%zu+}\r\n", head.n);
	buffer_add(&command, buffer_bytes(&head));
	buffer_addf(&command, " ~{%zu+}\r\n", data.n);
	buffer_add(&command, data);
	buffer_clear(reply->data);
	ok = imap_client_run(r->client, buffer_bytes(&command), note_manage_reply, reply, why);
	r->head.attempt++;
	buffer_fini(&head);
	buffer_fini(&command);
	return ok;
}

static bool fail_without_dav(const struct collection_remote *r, struct fault *why)
{
	return fault_set(why, FAULT_LIMIT,
	                 "the server of %s runs an earlier version of Roost, without calendars and address books",
	                 r->user);
}

/* Whether the attempt that has failed with WHY may succeed later. It improves WHY. */
static bool may_resend(const struct collection_remote *r, struct fault *why)
{
	struct bytes code;

	if (r->client == NULL || !imap_client_is_done(r->client))
		return why->kind == FAULT_TRANSIENT;
	code = r->client->response.code;
	if (masters_is_too_old(why) || strstr(why->what, "only frontends run") != NULL)
		return fail_without_dav(r, why);
	if (!bytes_starts(code, BYTES_LIT("XNOTMASTER")) && !bytes_equal_str(code, "XINDEXING"))
		return false;
	why->kind = FAULT_TRANSIENT;
	return true;
}

static bool deliver_manage_call(struct collection_remote *r, struct bytes data, struct manage_reply *reply,
                                struct fault *why)
{
	uint64_t deadline = 0;

	while (r->client != NULL || find_owners_master(r, why)) {
		if (r->client != NULL && send_manage_call(r, data, reply, why))
			return true;
		if (deadline == 0)
			deadline = clock_mono_ms() + COLLECTION_PATIENCE_MS;
		if (!may_resend(r, why) || clock_mono_ms() >= deadline)
			break;
		leave_master(r);
		thread_sleep_us(COLLECTION_RETRY_US);
	}
	leave_master(r);
	return false;
}

static void explain_manage_error(struct collection_remote *r, const json_t *error, struct fault *why)
{
	const struct bytes type = bytes_of(registry_text(error, "type"));
	enum fault_kind kind = FAULT_OPERATOR;

	if (bytes_has_word(BYTES_LIT("notFound invalidArguments forbidden"), type))
		kind = FAULT_CLIENT;
	else if (bytes_has_word(BYTES_LIT("alreadyExists overQuota requestTooLarge"), type))
		kind = FAULT_LIMIT;
	else if (bytes_equal_str(type, "serverUnavailable"))
		kind = FAULT_TRANSIENT;
	r->is_missing = bytes_equal_str(type, "notFound");
	if (bytes_equal_str(type, "unknownMethod"))
		(void)fail_without_dav(r, why);
	else
		(void)fault_set(why, kind, "%s",
		                error != NULL ? registry_text(error, "description") : "the server sent no response");
}

json_t *collection_remote_call(struct collection_remote *r, const char *action, json_t *arguments, struct bytes data,
                               struct fault *why)
{
	struct manage_reply reply = { .data = &r->reply };
	bool ok;

	r->head.arguments = json_pack("{s:s s:s s:s*}", "action", action, "kind",
	                              r->is_calendar ? "calendar" : "addressbook", "id", r->id);
	(void)json_object_update_new(r->head.arguments, arguments);
	r->head.time = clock_wall_s();
	r->head.attempt = 0;
	r->head.number++;
	ok = deliver_manage_call(r, data, &reply, why);
	json_decref(r->head.arguments);
	if (ok && reply.response != NULL && !reply.is_error)
		return reply.response;
	if (ok)
		explain_manage_error(r, reply.response, why);
	json_decref(reply.response);
	return NULL;
}

const char *collection_remote_url(struct collection_remote *r, const json_t *object, const char *field)
{
	const char *path = registry_text(object, field);

	return path[0] != '\0' ? arena_printf(&r->arena, "%s%s", r->origin, path) : NULL;
}
