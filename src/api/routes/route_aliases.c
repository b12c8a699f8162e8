/* route_aliases.c - aliases and their targets. */
#include <string.h>

#include "alias_edit.h"
#include "alias_target.h"
#include "api_names.h"
#include "cluster_common.h"
#include "colleagues.h"
#include "folder_names.h"
#include "route_values.h"

static const char *key_of_address(struct api_call *call, const char *text)
{
	struct arena arena = { 0 };
	const char *key = registry_copy(call->registry, address_key(call->config, bytes_of(text), &arena));

	arena_fini(&arena);
	return key;
}

static bool alias_exists(struct api_call *call, const char *key)
{
	return registry_peek(call->registry, ALIAS_RECORDS, bytes_of(key)) != NULL;
}

static const char *any_alias(struct api_call *call, const char *text)
{
	const char *key = key_of_address(call, text);
	struct fault why;

	if (!alias_check_name(bytes_of(text), &why))
		return route_refuse(call, 422, &why);
	return route_check_domain(call, key) ? key : NULL;
}

static const char *existing_alias(struct api_call *call, const char *text)
{
	const char *key = any_alias(call, text);

	return key == NULL || alias_exists(call, key) ? key : api_fail(call, 404, "there is no alias %s", key);
}

static json_t *describe_target(struct api_call *call, enum target_kind kind, const char *value)
{
	struct buffer name = { 0 };
	const bool exists = alias_target_name(call->registry, call->config, kind, bytes_of(value), &name);
	const bool is_visible = kind == TARGET_FORWARD || kind == TARGET_DISCARD ||
	                        route_is_in_domain(call, buffer_bytes(&name), call->caller.domain);
	json_t *target = json_pack("{s:s s:o s:b}", "kind", alias_target_kind(kind), "target",
	                           route_text_or_null(is_visible ? buffer_bytes(&name) : BYTES_NONE), "deleted",
	                           !exists);

	buffer_fini(&name);
	return target;
}

static json_t *describe_alias(struct api_call *call, const char *key)
{
	const json_t *record = registry_peek(call->registry, ALIAS_RECORDS, bytes_of(key));
	json_t *targets = json_array();

	for (enum target_kind kind = 0; kind < TARGET_KINDS; kind++) {
		const char *value;

		for (size_t i = 0; (value = alias_target_at(record, kind, i)) != NULL; i++)
			(void)json_array_append_new(targets, describe_target(call, kind, value));
	}
	return json_pack("{s:s s:o s:b}", "address", key, "targets", targets, "hidden",
	                 json_get_flag(record, COLLEAGUES_HIDDEN));
}

struct alias_collection {
	struct api_call *call;
	json_t *aliases;
};

static bool collect_alias(void *arg, struct bytes name)
{
	const struct alias_collection *c = arg;

	if (route_is_in_domain(c->call, name, route_listed_domain(c->call)))
		(void)json_array_append_new(c->aliases,
		                            describe_alias(c->call, registry_copy(c->call->registry, name)));
	return true;
}

static json_t *get_aliases(struct api_call *call)
{
	struct alias_collection c = { .call = call };
	struct account user;

	if (!route_has(call, "user"))
		return route_page_of_records(call, ALIAS_RECORDS, describe_alias);
	c.aliases = json_array();
	if (account_by_name(call->registry, call->config, bytes_of(api_text(call, "user")), &user))
		aliases_of_account(call->registry, bytes_of(user.id), collect_alias, &c);
	return c.aliases;
}

static json_t *get_alias(struct api_call *call)
{
	return describe_alias(call, api_text(call, "alias"));
}

/* A domain's administrator reaches other domains as any sender does, through the MTA, and learns nothing about them. */
static bool add_domain_admins_target(struct api_call *call, const char *text, json_t *options, json_t *operands)
{
	const char *key = key_of_address(call, text);
	struct account user;

	if (strcmp(text, ALIAS_DISCARD) == 0)
		return json_array_append_new(operands, json_string(text)) == 0;
	if (text[0] == '@')
		return api_fail(call, 403, "only the cluster's administrator can make a domain an alias of another");
	if (bytes_starts_nocase(bytes_of(text), BYTES_LIT(GROUP_TARGET_PREFIX)))
		return route_check_domain(call, text) && json_array_append_new(operands, json_string(text)) == 0;
	if (address_split(bytes_of(key)).domain.n > 0 &&
	    !route_is_in_domain(call, bytes_of(key), call->caller.domain)) {
		route_add_option(options, "--forward", text);
		return true;
	}
	if (!route_check_domain(call, key))
		return false;
	if (!alias_exists(call, key) && !address_account(call->registry, call->config, bytes_of(text), &user))
		return api_fail(call, 422, "there is no user or alias %s", text);
	return json_array_append_new(operands, json_string(text)) == 0;
}

static bool read_targets(struct api_call *call, json_t *options, json_t *operands)
{
	const json_t *targets = json_object_get(call->input, "targets");
	json_t *value;

	for (size_t i = 0; (value = json_array_get(json_object_get(call->input, "folders"), i)) != NULL; i++)
		route_add_option(options, "--folder", json_string_value(value));
	for (size_t i = 0; (value = json_array_get(json_object_get(call->input, "forwards"), i)) != NULL; i++)
		route_add_option(options, "--forward", json_string_value(value));
	for (size_t i = 0; (value = json_array_get(targets, i)) != NULL; i++) {
		if (call->caller.domain == NULL)
			(void)json_array_append(operands, value);
		else if (!add_domain_admins_target(call, json_string_value(value), options, operands))
			return false;
	}
	return true;
}

static json_t *add_targets_to(struct api_call *call, const char *key)
{
	json_t *options = json_array(), *operands = json_pack("[s]", key);

	if (!read_targets(call, options, operands)) {
		json_decref(options);
		json_decref(operands);
		return NULL;
	}
	if (route_is_true(call, "hidden"))
		(void)json_array_append_new(options, json_string("--hidden"));
	if (!route_succeeded(api_run_with(call, "alias add", options, operands, NULL)))
		return NULL;
	return alias_exists(call, key) ? describe_alias(call, key) : route_fail_stale(call);
}

static json_t *post_alias(struct api_call *call)
{
	const char *key = api_text(call, "address");
	struct account user;

	if (alias_exists(call, key) && !call->is_retry)
		return api_fail(call, 409, "the alias %s exists already", key);
	if (address_account(call->registry, call->config, bytes_of(key), &user))
		return api_fail(call, 409, "%s is the address of a user", key);
	return add_targets_to(call, key);
}

static json_t *patch_alias(struct api_call *call)
{
	const char *key = api_text(call, "alias");
	const char *command = route_is_true(call, "hidden") ? "alias set --hidden" : "alias set --no-hidden";

	if (route_has(call, "hidden") && !route_succeeded(api_run(call, command, key, NULL)))
		return NULL;
	return alias_exists(call, key) ? describe_alias(call, key) : route_fail_stale(call);
}

static json_t *post_targets(struct api_call *call)
{
	return add_targets_to(call, api_text(call, "alias"));
}

static json_t *delete_target(struct api_call *call)
{
	const char *key = api_text(call, "alias"), *target = api_text(call, "target");
	json_t *result;

	if (route_is_true(call, "folder"))
		result = api_run_with(call, "alias remove", json_pack("[o]", json_sprintf("--folder=%s", target)),
		                      json_pack("[s]", key), NULL);
	else
		result = api_run(call, "alias remove", key, target, NULL);
	return refusal_as(call, 404, result);
}

/* clang-format off */
#define ALIAS_TYPE \
	"{address:string targets:[{kind:'user'|'alias'|'folder'|'forward'|'group'|'domain'|'discard' target:string|null deleted:boolean}] " \
	"hidden:boolean}"
#define ALIAS_HELP "`local@domain`, `local` for every domain, or `@domain` for a catch-all or an alias domain."
#define INPUT_ALIAS { "alias", .help = ALIAS_HELP, .resolve = existing_alias, .as = API_OPERAND }
#define INPUT_HIDDEN_ALIAS { "hidden", "boolean", .help = "Whether the alias is left out of the domain's address book." }
#define INPUTS_OF_TARGETS \
	{ "targets", "[string]", .help = "Users, other aliases, `group:NAME`, addresses at other sites, `/dev/null`, or `@domain` for an alias domain." }, \
	{ "folders", "[string]", .help = "Shared folders.", .resolve = folder_any }, \
	{ "forwards", "[string]", .help = "Addresses that the MTA gets, even if they are in the site's domains." }
#define TARGETS_HELP \
	"One request can add 1 to 20 targets. For a domain's administrator, a target in another domain is a forward."

const struct api_route aliases_routes[] = {
	{ "GET", "/aliases", "listAliases", "List or search the aliases",
	  .description = "`q` finds a part of the address.",
	  .scope = "aliases", .role = API_DOMAIN_ADMIN,
	  .inputs = API_INPUTS(INPUT_DOMAIN_FILTER,
		{ "user", .help = "List only the aliases that have this user as a direct target.", .resolve = api_user }),
	  .result = ALIAS_TYPE, .page_key = "address",
	  .command = "alias list", .handle = get_aliases },
	{ "POST", "/aliases", "createAlias", "Create an alias", .description = TARGETS_HELP,
	  .scope = "aliases", .role = API_DOMAIN_ADMIN,
	  .inputs = API_INPUTS({ "address", .help = ALIAS_HELP, .flags = API_REQUIRED, .resolve = any_alias },
		INPUTS_OF_TARGETS, INPUT_HIDDEN_ALIAS),
	  .result = ALIAS_TYPE, .status = 201,
	  .command = "alias add", .handle = post_alias },
	{ "GET", "/aliases/{alias}", "getAlias", "Show an alias",
	  .description = "For a domain's administrator, `target` is null if it is in another of the site's domains.",
	  .scope = "aliases", .role = API_DOMAIN_ADMIN,
	  .inputs = API_INPUTS(INPUT_ALIAS),
	  .result = ALIAS_TYPE,
	  .command = "alias show", .handle = get_alias },
	{ "PATCH", "/aliases/{alias}", "updateAlias", "Hide an alias in the domain's address book, or show it",
	  .scope = "aliases", .role = API_DOMAIN_ADMIN,
	  .inputs = API_INPUTS(INPUT_ALIAS, INPUT_HIDDEN_ALIAS),
	  .result = ALIAS_TYPE,
	  .command = "alias set", .handle = patch_alias },
	{ "DELETE", "/aliases/{alias}", "deleteAlias", "Delete an alias",
	  .scope = "aliases", .role = API_DOMAIN_ADMIN,
	  .inputs = API_INPUTS(INPUT_ALIAS),
	  .command = "alias delete" },
	{ "POST", "/aliases/{alias}/targets", "addAliasTargets", "Add targets to an alias", .description = TARGETS_HELP,
	  .scope = "aliases", .role = API_DOMAIN_ADMIN,
	  .inputs = API_INPUTS(INPUT_ALIAS, INPUTS_OF_TARGETS),
	  .result = ALIAS_TYPE,
	  .command = "alias add", .handle = post_targets },
	{ "DELETE", "/aliases/{alias}/targets/{target}", "removeAliasTarget", "Remove a target from an alias",
	  .description = "An alias without targets is deleted.",
	  .scope = "aliases", .role = API_DOMAIN_ADMIN,
	  .inputs = API_INPUTS(INPUT_ALIAS, { "target", .help = "The target, as the alias shows it." },
		{ "folder", "boolean", .help = "The target is a shared folder." }),
	  .command = "alias remove", .handle = delete_target },
	{ 0 },
};
/* clang-format on */
