/* route_domains.c - domains and their administrators. */
#include <string.h>

#include "address.h"
#include "api_names.h"
#include "cluster_common.h"
#include "colleagues.h"
#include "domain_edit.h"
#include "domain_expiry.h"
#include "domain_limits.h"
#include "quota_size.h"
#include "route_values.h"
#include "user_checks.h"

static json_t *bytes_or_null(uint64_t kb)
{
	return kb != QUOTA_NONE ? json_integer((json_int_t)kb * 1024) : json_null();
}

static json_t *count_or_null(uint64_t count)
{
	return count != DOMAIN_NO_LIMIT ? json_integer((json_int_t)count) : json_null();
}

static json_t *describe_domain_expiry(const json_t *record, const char *member)
{
	const uint64_t days = domain_expiry_days(record, member);

	if (days == DOMAIN_EXPIRY_NEVER)
		return json_string("never");
	return days != DOMAIN_EXPIRY_DEFAULT ? json_integer((json_int_t)days) : json_null();
}

static json_t *admins_of_domain(struct api_call *call, const char *domain, const json_t *ids)
{
	json_t *names = json_array();
	struct account a;

	for (size_t i = 0; i < json_array_size(ids); i++) {
		if (domain_listed_admin(call->registry, call->config, bytes_of(domain),
		                        json_string_value(json_array_get(ids, i)), &a))
			(void)json_array_append_new(names, json_string(a.name));
	}
	return names;
}

static json_t *describe_domain(struct api_call *call, const char *name)
{
	const json_t *record = domain_find(call->registry, bytes_of(name));
	const struct domain_limit users = domain_limit_read(call->registry, bytes_of(name), DOMAIN_USERS);
	const struct domain_limit aliases = domain_limit_read(call->registry, bytes_of(name), DOMAIN_ALIASES);
	uint64_t used_kb, quota_kb;

	domain_quota_figures(call->registry, bytes_of(name), &used_kb, &quota_kb);
	/* clang-format off */
	return json_pack("{s:s s:s s:b s:o s:o s:o s:o s:o s:o s:o s:o s:o s:o s:o s:b s:b}",
		"name", name,
		"state", domain_state_name(domain_state_of(record)),
		"default", domain_is_same(bytes_of(config_string(call->config, "defaultdomain")), bytes_of(name)),
		"quota", bytes_or_null(quota_kb),
		"used", bytes_or_null(used_kb),
		"max_users", count_or_null(users.max),
		"users", count_or_null(users.count),
		"max_aliases", count_or_null(aliases.max),
		"aliases", count_or_null(aliases.count),
		"user_quota", route_bytes_of_kb(json_object_get(record, "user_quota_kb")),
		"server", route_text_or_null(bytes_of(json_get_text(record, "server"))),
		"admins", admins_of_domain(call, name, json_object_get(record, "admins")),
		"trash_expire_days", describe_domain_expiry(record, DOMAIN_TRASH_EXPIRY),
		"junk_expire_days", describe_domain_expiry(record, DOMAIN_JUNK_EXPIRY),
		"address_book", json_get_flag(record, COLLEAGUES_ENABLED),
		"has_postmaster", address_has_postmaster(call->registry, call->config, bytes_of(name)));
	/* clang-format on */
}

static json_t *get_domains(struct api_call *call)
{
	if (call->caller.domain != NULL)
		return json_pack("[o]", describe_domain(call, call->caller.domain));
	return route_page_of_records(call, DOMAIN_RECORDS, describe_domain);
}

static json_t *get_domain(struct api_call *call)
{
	json_t *domain = describe_domain(call, api_text(call, "domain"));

	(void)json_object_set_new(domain, "admins_keep_names",
	                          json_boolean(config_switch(call->config, "domain_admins_keep_names")));
	return domain;
}

static const char *any_domain(struct api_call *call, const char *text)
{
	struct buffer name = { 0 };
	struct fault why;
	const char *domain = domain_normalize(bytes_of(text), &name, &why)
	                             ? registry_copy(call->registry, buffer_bytes(&name))
	                             : route_refuse(call, 422, &why);

	buffer_fini(&name);
	return domain;
}

static void add_count_option(json_t *options, const char *option, const json_t *value)
{
	if (json_is_integer(value))
		(void)json_array_append_new(options, json_sprintf("%s=%lld", option, json_integer_value(value)));
	else if (value != NULL)
		route_add_option(options, option, "none");
}

static void add_expiry_option(json_t *options, const char *option, const json_t *value)
{
	if (json_is_integer(value))
		add_count_option(options, option, value);
	else
		route_add_option(options, option, json_is_null(value) ? "default" : json_string_value(value));
}

/* The options for the settings that were given. NULL after api_fail(). */
static json_t *domain_options(struct api_call *call)
{
	const bool removes_server = json_is_null(json_object_get(call->input, "server"));
	const char *quota, *user_quota;
	json_t *options;

	if (!route_size(call, json_object_get(call->input, "quota"), &quota) ||
	    !route_size(call, json_object_get(call->input, "user_quota"), &user_quota))
		return NULL;
	options = json_array();
	route_add_option(options, "--quota", quota);
	route_add_option(options, "--user-quota", user_quota);
	route_add_option(options, "--server", removes_server ? "none" : api_text(call, "server"));
	add_count_option(options, "--max-users", json_object_get(call->input, "max_users"));
	add_count_option(options, "--max-aliases", json_object_get(call->input, "max_aliases"));
	add_expiry_option(options, "--trash-expire", json_object_get(call->input, "trash_expire_days"));
	add_expiry_option(options, "--junk-expire", json_object_get(call->input, "junk_expire_days"));
	if (route_has(call, "address_book"))
		(void)json_array_append_new(options,
		                            json_string(route_is_true(call, "address_book") ? "--address-book"
		                                                                            : "--no-address-book"));
	return options;
}

/* Releases OPTIONS. */
static json_t *run_on_named_domain(struct api_call *call, const char *command, json_t *options, const char *name)
{
	if (options == NULL || !route_succeeded(api_run_with(call, command, options, json_pack("[s]", name), NULL)))
		return NULL;
	return domain_exists(call->registry, bytes_of(name)) ? describe_domain(call, name) : route_fail_stale(call);
}

static json_t *post_domain(struct api_call *call)
{
	const char *name = api_text(call, "name");
	json_t *domain;

	if (call->is_retry && domain_exists(call->registry, bytes_of(name)))
		return describe_domain(call, name);
	domain = run_on_named_domain(call, "domain create", domain_options(call), name);
	return domain == NULL && domain_exists(call->registry, bytes_of(name)) ? route_refused_as(call, 409) : domain;
}

static json_t *patch_domain(struct api_call *call)
{
	if (json_object_size(call->input) == 1)
		return get_domain(call);
	return run_on_named_domain(call, "domain set", domain_options(call), api_text(call, "domain"));
}

static json_t *post_domain_state(struct api_call *call)
{
	return run_on_named_domain(call, call->route->command, json_array(), api_text(call, "domain"));
}

/* It refuses before the job starts. */
static const char *confirmed_domain(struct api_call *call, const char *text)
{
	const char *domain = api_domain(call, text);

	if (domain == NULL || !route_check_admin_scopes(call, "purging a domain"))
		return NULL;
	if (!domain_is_same(bytes_of(api_text(call, "confirm")), bytes_of(domain)))
		return api_fail(call, 422, "confirm must be the domain's name");
	return domain;
}

/* The command would take a user of the default domain for the namesake in this one. */
static json_t *change_domain_admin(struct api_call *call, const char *option)
{
	const char *domain = api_text(call, "domain"), *user = api_text(call, "user");

	if (!route_is_in_domain(call, bytes_of(user), domain))
		return api_fail(call, 422, "an administrator must be a user of %s", domain);
	return run_on_named_domain(call, "domain set", json_pack("[o]", json_sprintf("%s=%s", option, user)), domain);
}

static json_t *put_domain_admin(struct api_call *call)
{
	json_t *domain;

	if (!route_check_admin_scopes(call, "appointing an administrator"))
		return NULL;
	domain = change_domain_admin(call, "--add-admin");
	if (domain != NULL)
		call->caution = domain_appointment_warning(call->config);
	return domain;
}

static json_t *delete_domain_admin(struct api_call *call)
{
	return refusal_as(call, 404, change_domain_admin(call, "--remove-admin"));
}

/* clang-format off */
#define EXPIRY_DAYS_TYPE "integer|'never'|null"
#define DOMAIN_TYPE \
	"{name:string default:boolean quota:integer|null used:integer|null user_quota:integer|null server:string|null " \
	"state:'active'|'suspended'|'deleting' max_users:integer|null users:integer|null max_aliases:integer|null " \
	"trash_expire_days:" EXPIRY_DAYS_TYPE " junk_expire_days:" EXPIRY_DAYS_TYPE " " \
	"aliases:integer|null admins:[string] address_book:boolean has_postmaster:boolean admins_keep_names?:boolean}"
#define INPUT_DOMAIN { "domain", .help = "The domain's name.", .resolve = api_domain, .as = API_OPERAND }
#define INPUTS_OF_DOMAIN(of_limits) \
	{ "quota", SIZE_TYPE, .flags = of_limits, .help = "The limit for all mail of the domain. " SIZE_HELP ". Null removes it." }, \
	{ "user_quota", SIZE_TYPE, .flags = of_limits, .help = "The quota of the domain's new users. " SIZE_HELP ". Null removes it." }, \
	{ "max_users", "integer|null", .flags = of_limits, .help = "The limit on the number of users and rooms. Null removes it." }, \
	{ "max_aliases", "integer|null", .flags = of_limits, .help = "The limit on the number of aliases. Null removes it." }, \
	{ "server", "string|null", .flags = of_limits, .help = "The server of the domain's new users. Null stands for any." }, \
	{ "trash_expire_days", EXPIRY_DAYS_TYPE, .help = "Mail is expunged after 1 to 3650 days in a user's Trash, " \
	  "including mail that is there already. Null follows the key `trash_expire`." }, \
	{ "junk_expire_days", EXPIRY_DAYS_TYPE, .help = "The same for Junk and `junk_expire`." }, \
	{ "address_book", "boolean", .help = "Whether its users have a read-only address book of each other and its aliases." }

const struct api_route domains_routes[] = {
	{ "GET", "/domains", "listDomains", "List the domains",
	  .scope = "domains", .role = API_DOMAIN_ADMIN,
	  .result = DOMAIN_TYPE, .page_key = "name",
	  .command = "domain list", .handle = get_domains },
	{ "POST", "/domains", "createDomain", "Add a domain",
	  .scope = "domains",
	  .inputs = API_INPUTS(
		{ "name", .help = "The domain's name. It is stored in its ASCII form.", .flags = API_REQUIRED,
		  .resolve = any_domain },
		INPUTS_OF_DOMAIN(0)),
	  .result = DOMAIN_TYPE, .status = 201,
	  .command = "domain create", .handle = post_domain },
	{ "GET", "/domains/{domain}", "getDomain", "Show a domain",
	  .description = "Sizes are in bytes. `used`, `users` and `aliases` are known only where they are limited. "
	                 "`admins_keep_names` is this frontend's `domain_admins_keep_names`.",
	  .scope = "domains", .role = API_DOMAIN_ADMIN,
	  .inputs = API_INPUTS(INPUT_DOMAIN),
	  .result = DOMAIN_TYPE,
	  .command = "domain show", .handle = get_domain },
	{ "PATCH", "/domains/{domain}", "updateDomain", "Change a domain's settings",
	  .scope = "domains", .role = API_DOMAIN_ADMIN,
	  .inputs = API_INPUTS(INPUT_DOMAIN, INPUTS_OF_DOMAIN(API_CLUSTER_ONLY)),
	  .result = DOMAIN_TYPE,
	  .command = "domain set", .handle = patch_domain },
	{ "DELETE", "/domains/{domain}", "deleteDomain", "Remove a domain that has no content",
	  .scope = "domains",
	  .inputs = API_INPUTS(INPUT_DOMAIN),
	  .command = "domain delete", .handle = run_or_conflict },
	{ "POST", "/domains/{domain}/purge", "purgeDomain", "Erase a domain with all its users and mail",
	  .description = "If the job fails, the domain stays in the state `deleting` until the request is repeated. "
	                 "A token needs write access in every scope that a domain's administrator has.",
	  .scope = "domains",
	  .inputs = API_INPUTS(
		{ "domain", .help = "The domain's name.", .resolve = confirmed_domain, .as = API_OPERAND },
		{ "confirm", .help = "The domain's name again.", .flags = API_REQUIRED }),
	  .is_job = true, .command = "domain delete --purge --yes" },
	{ "POST", "/domains/{domain}/suspend", "suspendDomain", "Lock out all users and administrators of a domain",
	  .description = "Mail for them is still delivered.",
	  .scope = "domains",
	  .inputs = API_INPUTS(INPUT_DOMAIN),
	  .result = DOMAIN_TYPE,
	  .command = "domain suspend", .handle = post_domain_state },
	{ "POST", "/domains/{domain}/resume", "resumeDomain", "End a domain's suspension",
	  .scope = "domains",
	  .inputs = API_INPUTS(INPUT_DOMAIN),
	  .result = DOMAIN_TYPE,
	  .command = "domain resume", .handle = post_domain_state },
	{ "PUT", "/domains/{domain}/admins/{user}", "addDomainAdmin", "Appoint an administrator of a domain",
	  .description = "A token needs write access in every scope that the administrator gets. "
	                 "The response has `Roost-Warning` if their client could then save mail in shared folders.",
	  .scope = "domains",
	  .inputs = API_INPUTS(INPUT_DOMAIN, INPUT_CONFIRMED_USER),
	  .result = DOMAIN_TYPE,
	  .command = "domain set", .handle = put_domain_admin },
	{ "DELETE", "/domains/{domain}/admins/{user}", "removeDomainAdmin", "Make an administrator an ordinary user again",
	  .scope = "domains",
	  .inputs = API_INPUTS(INPUT_DOMAIN, INPUT_USER(api_user)),
	  .command = "domain set", .handle = delete_domain_admin },
	{ 0 },
};
/* clang-format on */
