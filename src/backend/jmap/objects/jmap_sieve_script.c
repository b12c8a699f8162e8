/* jmap_sieve_script.c - SieveScript (RFC 9661): the scripts that ManageSieve has. Each change is one intent. */
#include "account_login.h"
#include "jmap_blob.h"
#include "managesieve_command.h"
#include "map.h"
#include "objects_types.h"
#include "registry.h"
#include "script_cache.h"
#include "script_rules.h"
#include "type_private.h"
#include "utf8.h"
#include "view_scripts.h"

/* Any blob can be offered as a script, even a large message, and once for each object. */
#define MAX_SIEVE_BLOB_BYTES (16u << 20)

static json_t *sieve_id_text(uint64_t id)
{
	return json_sprintf("S%016llx", (unsigned long long)id);
}

static json_t *sieve_blob_id(struct bytes digest)
{
	struct buffer text = { 0 };

	buffer_add_u8(&text, BLOB_OF_SCRIPT);
	buffer_add_hex(&text, digest);
	return jmap_adopt_string(&text);
}

static bool read_sieve_scripts(struct call *c, struct store_view *v, mailbox_id_t inbox, json_t *scripts)
{
	struct map taken = { 0 };
	struct view_scripts it;
	struct mail_error e;

	for (store_view_scripts(v, inbox, &it); view_scripts_next(&it);) {
		uint64_t id = store_view_script_id(v, inbox, it.name);

		/* A salvage can bring back one id under a second name. */
		while (map_put_u64(&taken, id, scripts) != NULL)
			id++;
		(void)json_array_append_new(scripts, json_pack("{s:o, s:o, s:o, s:b}", "id", sieve_id_text(id), "name",
		                                               jmap_string(it.name), "blobId", sieve_blob_id(it.digest),
		                                               "isActive", it.is_active));
	}
	map_fini(&taken);
	return mail_store_succeeded(view_scripts_end(&it), &e) || call_fail_with(c, &e);
}

static json_t *list_sieve_scripts(struct call *c)
{
	struct store_view *v = call_view(c);
	json_t *scripts = call_keep(c, json_array());
	struct mailbox m;
	const bool ok = v != NULL && type_find_root(c, v, &m) && read_sieve_scripts(c, v, m.id, scripts);

	store_view_close(&v);
	return ok ? json_incref(scripts) : NULL;
}

/* The first of SCRIPTS whose PROPERTY is VALUE, or NULL. */
static json_t *find_sieve_script(const json_t *scripts, const char *property, const json_t *value)
{
	for (size_t i = 0; i < json_array_size(scripts); i++) {
		if (json_equal(json_object_get(json_array_get(scripts, i), property), value))
			return json_array_get(scripts, i);
	}
	return NULL;
}

static bool check_sieve_condition(struct call *c, json_t *condition)
{
	return type_check_condition(c, condition, "name", "isActive");
}

static bool sieve_script_matches(struct call *c, json_t *condition, json_t *script)
{
	return type_name_matches(condition, script) && type_property_matches(condition, script, "isActive");
}

/* ---- checking ---- */

/* The compiler also accepts other encodings, which JMAP does not allow (RFC 9661 section 2.2). */
static bool check_sieve_encoding(struct call *c, struct bytes text)
{
	size_t line = 1;

	for (size_t n; text.n > 0; text = bytes_from(text, n)) {
		if ((n = utf8_valid(text)) == 0)
			return jmap_refuse(c, "invalidSieve", "line %zu: the script is not valid UTF-8", line);
		line += text.p[0] == '\n';
	}
	return true;
}

static bool check_sieve_text(struct call *c, struct bytes text)
{
	struct fault why;

	if (text.n == 0)
		return jmap_refuse(c, "invalidSieve", SCRIPT_IS_EMPTY);
	if (!script_size_fits(c->backend, text.n))
		return jmap_refuse(c, "tooLarge", SCRIPT_IS_TOO_LARGE);
	if (!check_sieve_encoding(c, text))
		return false;
	return script_compiles(c->backend, text, &why) || jmap_refuse(c, "invalidSieve", "%s", why.what);
}

/* Set *RECORD_R to the stored form of the script in the blob ID, in A. */
static bool read_sieve_blob(struct call *c, json_t *id, struct arena *a, struct bytes *record_r)
{
	struct buffer text = { 0 };
	const enum blob_result result = jmap_blob_read(c, jmap_bytes(id), &text);
	const bool ok = result == BLOB_FOUND && check_sieve_text(c, buffer_bytes(&text));

	if (ok)
		*record_r = script_record(buffer_bytes(&text), a);
	if (result == BLOB_NOT_FOUND) {
		(void)jmap_refuse(c, "blobNotFound", "there is no such blob");
		(void)json_object_set_new(c->refusal, "notFound", json_pack("[O]", id));
	}
	buffer_fini(&text);
	return ok;
}

/* Check SCRIPT's properties, and set *NAME_R to its name, which by default is made from ID. */
static bool check_sieve_properties(struct call *c, const json_t *script, const json_t *id, struct bytes *name_r)
{
	const json_t *name = json_object_get(script, "name");

	*name_r = jmap_is_null(name) ? bytes_of(arena_printf(&c->task.arena, "script-%s", json_string_value(id) + 1))
	                             : jmap_bytes(name);
	if (!managesieve_is_name(*name_r))
		(void)jmap_refuse_property(c, "name",
		                           "a name has 1 to %d bytes, and no control characters or line breaks",
		                           SCRIPT_NAME_MAX);
	if (!json_is_string(json_object_get(script, "blobId")))
		(void)jmap_refuse_property(c, "blobId", "\"blobId\" must be the id of a blob");
	return c->refusal == NULL;
}

bool jmap_sieve_script_validate(struct call *c)
{
	struct bytes record;
	json_t *id = NULL;

	if (!call_allow_arguments(c, "blobId") || !call_argument(c, "blobId", JSON_STRING, &id))
		return false;
	if (id == NULL)
		return call_fail(c, "invalidArguments", "\"blobId\" is missing");
	if (read_sieve_blob(c, id, &c->task.arena, &record))
		return call_respond(c, NULL, json_pack("{s:n}", "error"));
	return !call_has_failed(c) && call_respond(c, NULL, json_pack("{s:o}", "error", jmap_take_refusal(c)));
}

/* ---- changing ---- */

static const struct mail_step *submit_sieve_change(struct call *c, unsigned object, struct intent_script change)
{
	struct intent in = { .op = INTENT_SCRIPT, .script = change };
	struct mail_step *step = call_step(c, (struct call_place){ object, 0 }, mail_step_submit, &in);

	in.script.inbox = c->root;
	in.script.most = (size_t)config_number(c->backend->cfg, "sieve_maxscripts");
	if (mail_task_run(&c->task, &step, 1))
		script_log_change(0, c->head.user, &change);
	return step;
}

static bool refuse_taken_sieve_name(struct call *c, struct bytes name)
{
	json_t *scripts = list_sieve_scripts(c);
	const json_t *other = find_sieve_script(scripts, "name", call_keep(c, jmap_string(name)));

	if (scripts != NULL) {
		(void)jmap_refuse(c, "alreadyExists", "another script has that name");
		(void)json_object_set(c->refusal, "existingId", type_value(other, "id"));
	}
	json_decref(scripts);
	return false;
}

/* Make CHANGE, with the text of the blob BLOB_ID unless that is NULL. */
static bool change_sieve_script(struct call *c, unsigned object, struct intent_script change, json_t *blob_id)
{
	const struct mail_step *step = NULL;
	struct arena a = { 0 };

	/* An earlier attempt may have removed the script that had this blob. */
	if (call_was_done(c, (struct call_place){ object, 0 }))
		return true;
	if (blob_id != NULL && c->blob_bytes > MAX_SIEVE_BLOB_BYTES)
		return jmap_refuse(c, "rateLimit", "the call has read more than %u bytes of blobs",
		                   MAX_SIEVE_BLOB_BYTES);
	if (blob_id == NULL || read_sieve_blob(c, blob_id, &a, &change.record))
		step = submit_sieve_change(c, object, change);
	arena_fini(&a);
	if (step == NULL || step->error.code == MAIL_OK)
		return step != NULL;
	switch (step->answer.result) {
	case STORE_EXISTS:
		return refuse_taken_sieve_name(c, change.how == SCRIPT_CREATE ? change.name : change.new_name);
	case STORE_GONE:
		return jmap_refuse(c, "notFound", "the script was deleted or renamed meanwhile");
	case STORE_LIMIT:
		script_count_result(c->backend, STORE_LIMIT);
		return jmap_refuse(c, "overQuota", SCRIPTS_ARE_TOO_MANY);
	case STORE_CONFLICT:
		if (change.how == SCRIPT_DELETE)
			return jmap_refuse(c, "sieveIsActive", "the active script must first be deactivated");
		break;
	default:
		break;
	}
	return jmap_refuse_with(c, &step->error);
}

static json_t *create_sieve_script(struct call *c, unsigned object, json_t *given)
{
	struct intent_script change = {
		.how = SCRIPT_CREATE,
		.id = entry_hash(bytes_of(jmap_new_id(c, (struct call_place){ object, 0 }, 'S'))),
	};
	json_t *id = call_keep(c, sieve_id_text(change.id));

	if (!check_sieve_properties(c, given, id, &change.name) ||
	    !change_sieve_script(c, object, change, json_object_get(given, "blobId")))
		return NULL;
	return json_incref(id);
}

static bool update_sieve_script(struct call *c, unsigned object, json_t *before, json_t *after)
{
	json_t *blob_id = json_object_get(after, "blobId");
	const bool keeps_text = json_equal(blob_id, json_object_get(before, "blobId"));
	struct intent_script change = { .how = keeps_text ? SCRIPT_RENAME : SCRIPT_UPDATE,
		                        .name = json_get_bytes(before, "name") };

	if (!check_sieve_properties(c, after, json_object_get(before, "id"), &change.new_name))
		return false;
	return (keeps_text && bytes_equal(change.name, change.new_name)) ||
	       change_sieve_script(c, object, change, keeps_text ? NULL : blob_id);
}

static bool destroy_sieve_script(struct call *c, unsigned object, json_t *before)
{
	const struct intent_script change = { .how = SCRIPT_DELETE, .name = json_get_bytes(before, "name") };

	return change_sieve_script(c, object, change, NULL);
}

/* ---- activating ---- */

/* Report that CHOSEN, which may be NULL, has taken the place of the active one of SCRIPTS. If an earlier attempt has
 * done that, it is no longer known which was active, so all others are reported. */
static void report_sieve_activation(json_t *response, const json_t *scripts, const json_t *chosen, bool was_done)
{
	for (size_t i = 0; i < json_array_size(scripts); i++) {
		const json_t *script = json_array_get(scripts, i);
		const bool was_active = json_get_flag(script, "isActive");

		if ((was_done || was_active || script == chosen) && !type_is_created_in(response, type_id_of(script)))
			jmap_set_member(json_object_get(response, "updated"), type_id_of(script),
			                json_pack("{s:b}", "isActive", was_done ? was_active : script == chosen));
	}
}

static bool activate_sieve_script(struct call *c, unsigned object, json_t *response)
{
	const struct bytes id = json_get_bytes(c->head.arguments, "onSuccessActivateScript");
	const bool deactivates = json_get_flag(c->head.arguments, "onSuccessDeactivateScript");
	struct intent_script change = { .how = SCRIPT_ACTIVATE };
	const struct mail_step *step;
	const bool was_done = call_was_done(c, (struct call_place){ object, 0 });
	json_t *scripts, *chosen;

	if (!was_done && (type_has_refusals(response) || (id.p == NULL && !deactivates)))
		return true;
	if ((scripts = list_sieve_scripts(c)) == NULL)
		return false;
	chosen = jmap_get_member(type_index(c, call_keep(c, scripts)), jmap_resolve_id(c, id));
	if (!was_done && chosen == NULL && !deactivates)
		return true;
	change.name = json_get_bytes(chosen, "name");
	if (!was_done && (step = submit_sieve_change(c, object, change))->error.code != MAIL_OK)
		return step->answer.result == STORE_GONE || call_fail_with(c, &step->error);
	report_sieve_activation(response, scripts, chosen, was_done);
	return true;
}

/* The protocols of the caller's application password NAME, or NULL if this server does not know it. */
static const char *callers_app_protocols(struct call *c, struct bytes name)
{
	struct registry_txn *t = registry_read();
	const char *protocols = NULL;
	struct app_password p;
	struct account a;
	const bool has_account = account_by_id(t, bytes_of(c->head.user_id), &a);

	for (size_t i = 0; has_account && account_app_password(t, &a, i, &p); i++) {
		if (bytes_equal_str(name, p.name))
			protocols = arena_str(&c->task.arena, bytes_of(p.protocols));
	}
	registry_end(&t);
	return protocols;
}

/* A script can redirect all mail, and outlives the password that has installed it. */
static bool check_sieve_credential(struct call *c)
{
	const struct bytes credential = bytes_of(c->head.credential), prefix = BYTES_LIT(CALL_APP_CREDENTIAL);
	const char *protocols;

	if (!bytes_starts(credential, prefix))
		return true;
	protocols = callers_app_protocols(c, bytes_from(credential, prefix.n));
	if (protocols == NULL)
		return call_unavailable(c, CAUSE_DIRECTORY,
		                        "the user's server does not know this application password");
	return bytes_has_word(bytes_of(protocols), BYTES_LIT("sieve")) ||
	       call_fail(c, "forbidden", "to change scripts, an application password needs the protocol sieve");
}

bool jmap_sieve_script_set(struct call *c)
{
	json_t *id = NULL;
	bool deactivates = false;

	return check_sieve_credential(c) && call_argument(c, "onSuccessActivateScript", JSON_STRING, &id) &&
	       call_bool_argument(c, "onSuccessDeactivateScript", &deactivates) && jmap_set(c);
}

static const struct jmap_property sieve_script_properties[] = {
	{ "id", JMAP_SERVER_SET, NULL },
	{ "name", JMAP_SORTABLE, NULL },
	{ "blobId", JMAP_REFERENCE, NULL },
	{ "isActive", JMAP_SERVER_SET | JMAP_SORTABLE, NULL },
	{ NULL, 0, NULL },
};

const struct jmap_type jmap_sieve_script_type = {
	.name = "SieveScript",
	.properties = sieve_script_properties,
	.list = list_sieve_scripts,
	.set_arguments = "onSuccessActivateScript onSuccessDeactivateScript",
	.check_condition = check_sieve_condition,
	.matches = sieve_script_matches,
	.create = create_sieve_script,
	.update = update_sieve_script,
	.destroy = destroy_sieve_script,
	.before_response = activate_sieve_script,
};
