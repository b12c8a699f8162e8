/* principal_methods.c - Principal/get, /changes and /set. */
#include "principal_methods.h"

#include <inttypes.h>
#include <xxhash.h>

#include "registry.h"

#define PRINCIPAL_PROPERTIES "id type name description email timeZone capabilities accounts"

/* Capabilities are left out, because one of them contains the current time. */
static void add_owned_accounts(struct buffer *to, json_t *owners)
{
	const char *owner, *id;
	json_t *accounts, *account;

	json_object_foreach (owners, owner, accounts) {
		json_object_foreach (accounts, id, account)
			buffer_addf(to, "%s %d ", id, json_is_true(json_object_get(account, "isReadOnly")));
	}
}

json_t *principal_state(struct call *c)
{
	const struct config *config = c->task.user.server->cfg;
	const char *domain = config_string(config, "defaultdomain");
	struct buffer rest = { 0 };
	uint64_t hash;

	if (!principals_hash(&c->task.user, &hash)) {
		(void)call_unavailable(c, CAUSE_DIRECTORY, "this server cannot read the list of users now");
		return NULL;
	}
	buffer_addf(&rest, "%d %s ", principals_are_listed(config), domain != NULL ? domain : "");
	add_owned_accounts(&rest, json_object_get(c->head.arguments, JMAP_OWNED_ACCOUNTS));
	hash = XXH3_64bits_withSeed(rest.p, rest.n, hash);
	buffer_fini(&rest);
	return call_keep(c, json_sprintf("%016" PRIx64, hash));
}

json_t *principal_accounts(const struct call *c, const struct principal *p)
{
	return jmap_get_member(json_object_get(c->head.arguments, JMAP_OWNED_ACCOUNTS), p->id);
}

/* ---- /get ---- */

struct principal_listing {
	struct call *call;
	json_t *properties; /* the wanted ones, as keys; NULL: all */
	json_t *list;
	size_t count; /* it can exceed the size of LIST */
};

static void add_principal_object(void *arg, const struct principal *p)
{
	struct principal_listing *l = arg;
	struct buffer email = { 0 };
	json_t *object, *value;
	const char *key;
	void *next;

	if (++l->count > JMAP_MAX_GET)
		return;
	object = json_pack("{s:o, s:s, s:o, s:n, s:o, s:n, s:{}, s:O?}", "id", jmap_string(p->id), "type",
	                   principal_type(p), "name", jmap_string(p->name), "description", "email",
	                   principal_email(l->call->task.user.server->cfg, p, &email)
	                           ? jmap_string(buffer_bytes(&email))
	                           : json_null(),
	                   "timeZone", "capabilities", "accounts", principal_accounts(l->call, p));
	buffer_fini(&email);
	json_object_foreach_safe (object, next, key, value) {
		if (l->properties != NULL && json_object_get(l->properties, key) == NULL)
			(void)json_object_del(object, key);
	}
	(void)json_array_append_new(l->list, object);
}

static void add_named_principals(struct principal_listing *l, json_t *ids, json_t *missing)
{
	struct registry_txn *t = registry_read();
	struct principal p;

	for (size_t i = 0; i < json_array_size(ids); i++) {
		if (principal_find(t, &l->call->task.user, jmap_bytes(json_array_get(ids, i)), &p))
			add_principal_object(l, &p);
		else
			(void)json_array_append(missing, json_array_get(ids, i));
	}
	registry_end(&t);
}

static bool read_principal_properties(struct principal_listing *l)
{
	json_t *names = NULL;

	if (!call_argument(l->call, "properties", JSON_ARRAY, &names))
		return false;
	if (names != NULL)
		l->properties = call_keep(l->call, json_pack("{s:n}", "id"));
	for (size_t i = 0; i < json_array_size(names); i++) {
		const struct bytes name = jmap_bytes(json_array_get(names, i));

		if (!bytes_has_word(BYTES_LIT(PRINCIPAL_PROPERTIES), name))
			return call_fail(l->call, "invalidArguments",
			                 "the properties of a Principal are " PRINCIPAL_PROPERTIES);
		jmap_set_member(l->properties, name, json_null());
	}
	return true;
}

bool principal_get(struct call *c)
{
	struct principal_listing l = { .call = c, .list = call_keep(c, json_array()) };
	json_t *ids = NULL, *missing = call_keep(c, json_array()), *state;

	if (!call_allow_arguments(c, "ids properties " JMAP_OWNED_ACCOUNTS) ||
	    !jmap_ids_argument(c, "ids", JMAP_MAX_GET, &ids) || !read_principal_properties(&l) ||
	    (state = principal_state(c)) == NULL)
		return false;
	if (ids != NULL)
		add_named_principals(&l, ids, missing);
	else
		principal_candidates(c, NULL, add_principal_object, &l);
	if (l.count > JMAP_MAX_GET)
		return call_fail(c, "requestTooLarge", "there are %zu principals, and one call returns at most %d",
		                 l.count, JMAP_MAX_GET);
	return call_respond(c, NULL, json_pack("{s:O, s:O, s:O}", "state", state, "list", l.list, "notFound", missing));
}

/* ---- /changes and /set ---- */

bool principal_changes(struct call *c)
{
	json_t *since = NULL, *state;
	int64_t max = 1;

	if (!call_allow_arguments(c, "sinceState maxChanges " JMAP_OWNED_ACCOUNTS) ||
	    !call_argument(c, "sinceState", JSON_STRING, &since) || !call_int_argument(c, "maxChanges", 1, &max))
		return false;
	if (since == NULL)
		return call_fail(c, "invalidArguments", "\"sinceState\" is missing");
	if ((state = principal_state(c)) == NULL)
		return false;
	if (!json_equal(since, state))
		return call_fail(c, "cannotCalculateChanges", "principals have no history");
	return call_respond(c, NULL,
	                    json_pack("{s:O, s:O, s:b, s:[], s:[], s:[]}", "oldState", state, "newState", state,
	                              "hasMoreChanges", false, "created", "updated", "destroyed"));
}

/* A new object with a SetError for each of OBJECTS, which is an object or an array of ids; null if there is none. */
static json_t *refuse_principals(json_t *objects)
{
	json_t *refusals, *error;

	if (json_object_size(objects) + json_array_size(objects) == 0)
		return json_null();
	refusals = json_object();
	error = jmap_error("forbidden", "administrators manage users and groups");
	for (void *it = json_object_iter(objects); it != NULL; it = json_object_iter_next(objects, it))
		jmap_set_member(refusals, jmap_iter_key(it), json_incref(error));
	for (size_t i = 0; i < json_array_size(objects); i++)
		jmap_set_member(refusals, jmap_bytes(json_array_get(objects, i)), json_incref(error));
	json_decref(error);
	return refusals;
}

bool principal_set(struct call *c)
{
	json_t *expected = NULL, *create = NULL, *update = NULL, *destroy = NULL, *state;

	if (!call_allow_arguments(c, "ifInState create update destroy " JMAP_OWNED_ACCOUNTS) ||
	    !call_argument(c, "ifInState", JSON_STRING, &expected) ||
	    !call_argument(c, "create", JSON_OBJECT, &create) || !call_argument(c, "update", JSON_OBJECT, &update) ||
	    !jmap_ids_argument(c, "destroy", JMAP_MAX_SET, &destroy) || (state = principal_state(c)) == NULL)
		return false;
	if (json_object_size(create) + json_object_size(update) + json_array_size(destroy) > JMAP_MAX_SET)
		return call_fail(c, "requestTooLarge", "a call has at most %d objects", JMAP_MAX_SET);
	if (expected != NULL && !json_equal(expected, state))
		return call_fail(c, "stateMismatch", "the principals have changed");
	return call_respond(c, NULL,
	                    json_pack("{s:O, s:O, s:n, s:n, s:n, s:o, s:o, s:o}", "oldState", state, "newState", state,
	                              "created", "updated", "destroyed", "notCreated", refuse_principals(create),
	                              "notUpdated", refuse_principals(update), "notDestroyed",
	                              refuse_principals(destroy)));
}
