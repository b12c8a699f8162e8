/* route_mail_rules.c - the routes for the rules on senders and attachments, of the site, a domain or a user, and
 * for the domains' footers. */
#include <string.h>

#include "api_names.h"
#include "mail_rules.h"
#include "route_values.h"
#include "user_checks.h"

/* Each rule is a record on every host, so a customer gets fewer than the operator. */
#define MAX_DOMAIN_ADMIN_SENDERS 10000

/* Append the option for the scope that the request names. Without one, a domain's administrator gets their domain. */
static bool add_rule_scope_option(struct api_call *call, json_t *options, bool is_required)
{
	const int count = route_is_true(call, "site") + route_has(call, "domain") + route_has(call, "user");

	if (count > 1 || (count == 0 && is_required && call->caller.domain == NULL))
		return api_fail(call, 422, "choose one of `site`, `domain` and `user`");
	if (route_is_true(call, "site"))
		(void)json_array_append_new(options, json_string("--site"));
	else if (route_has(call, "user"))
		route_add_option(options, "--user", api_text(call, "user"));
	else
		route_add_option(options, "--domain", route_listed_domain(call));
	return true;
}

/* OPTIONS and OPERANDS are released. */
static json_t *run_in_rule_scope(struct api_call *call, const char *command, json_t *options, json_t *operands)
{
	if (add_rule_scope_option(call, options, operands != NULL))
		return api_run_with(call, command, options, operands, NULL);
	json_decref(options);
	json_decref(operands);
	return NULL;
}

static json_t *get_mail_rules(struct api_call *call)
{
	json_t *options = json_array(), *result, *page;

	route_add_option(options, "--limit", route_format(call, "%zu", api_page_limit(call)));
	route_add_option(options, "--from", api_text(call, "after"));
	route_add_option(options, "--match", api_text(call, "q"));
	result = run_in_rule_scope(call, "rule list", options, NULL);
	if (result == NULL)
		return NULL;
	page = json_pack("{s:O s:O}", "items", json_object_get(result, "rules"), "next",
	                 json_object_get(result, "next"));
	json_decref(result);
	return page;
}

static bool has_room_for_rule(struct api_call *call)
{
	const char *domain = call->caller.domain;

	if (domain == NULL || route_has(call, "user") || strcmp(api_text(call, "action"), "refuse") == 0)
		return true;
	if (mail_rules_sender_count(call->registry, bytes_of(domain)) < MAX_DOMAIN_ADMIN_SENDERS)
		return true;
	return api_fail(call, 409, "a domain's administrator can list at most %d senders", MAX_DOMAIN_ADMIN_SENDERS);
}

static json_t *post_mail_rule(struct api_call *call)
{
	const char *action = api_text(call, "action");
	const json_t *networks = json_object_get(call->input, "networks");
	json_t *options, *result, *answer;

	if (json_array_size(networks) > 0 && strcmp(action, "allow") != 0)
		return api_fail(call, 422, "only an allowed sender can have networks");
	if (!has_room_for_rule(call))
		return NULL;
	options = json_array();
	for (size_t i = 0; i < json_array_size(networks); i++)
		route_add_option(options, "--network", json_string_value(json_array_get(networks, i)));
	result = run_in_rule_scope(call, route_format(call, "rule %s", action), options,
	                           json_pack("[s]", api_text(call, "value")));
	if (result == NULL)
		return NULL;
	answer = json_pack("{s:O}", "rule", json_array_get(json_object_get(result, "rules"), 0));
	json_decref(result);
	return answer;
}

static json_t *delete_mail_rule(struct api_call *call)
{
	return run_in_rule_scope(call, "rule remove", json_array(), json_pack("[s]", api_text(call, "value")));
}

static const char *tested_recipient(struct api_call *call, const char *text)
{
	return route_check_domain(call, text) ? text : NULL;
}

/* An alias of one domain can lead to another domain's users, whose names and rules its administrator must not see. */
static json_t *get_rule_test(struct api_call *call)
{
	json_t *result = api_run_route(call), *recipients = json_object_get(result, "recipients");

	for (size_t i = json_array_size(recipients); i-- > 0;) {
		const json_t *recipient = json_array_get(recipients, i);
		const bool is_forward = strcmp(json_get_text(recipient, "kind"), "forward") == 0;

		if (!is_forward && !route_is_in_domain(call, json_get_bytes(recipient, "target"), call->caller.domain))
			(void)json_array_remove(recipients, i);
	}
	return result;
}

/* clang-format off */
#define MAIL_RULE_TYPE \
	"{scope:'site'|'domain'|'user' owner:string|null action:'allow'|'block'|'refuse' value:string networks:[string] " \
	"no_effect:string|null last_client:string|null}"
#define INPUTS_OF_RULE_SCOPE \
	{ .name = "site", .type = "boolean", .flags = API_CLUSTER_ONLY, .help = "Use the rules of the site." }, \
	{ .name = "domain", .help = "Use the rules of this domain.", .resolve = api_domain }, \
	{ .name = "user", .help = "Use this user's own list of senders.", .resolve = user_of_settings }
#define INPUT_RULE_VALUE \
	{ .name = "value", .flags = API_REQUIRED, \
	  .help = "A sender's address, a domain with its subdomains, an extension such as `.iso`, or `executables`." }
#define FOOTER_TYPE "{domain:string text:string|null no_effect:string|null}"
#define INPUT_FOOTER_DOMAIN { .name = "domain", .help = "The domain's name.", .resolve = api_domain, .as = API_OPERAND }

const struct api_route mail_rule_routes[] = {
	{ .method = "GET", .path = "/rules", .id = "listRules", .summary = "List or search the rules on senders and attachments",
	  .description = "Without a scope, the cluster's administrator gets the rules of the site and of all domains. `q` finds "
	                 "a part of the value. `no_effect` is the reason why a rule does not work.",
	  .scope = "scripts", .role = API_DOMAIN_ADMIN, .inputs = API_INPUTS(INPUTS_OF_RULE_SCOPE),
	  .result = MAIL_RULE_TYPE, .page_key = "scope owner value", .command = "rule list", .handle = get_mail_rules },
	{ .method = "POST", .path = "/rules", .id = "setRule", .summary = "Allow or block a sender, or refuse a kind of attachment",
	  .scope = "scripts", .role = API_DOMAIN_ADMIN,
	  .inputs = API_INPUTS(
		{ .name = "action", .type = "'allow'|'block'|'refuse'", .flags = API_REQUIRED, .help = "What happens to such mail." },
		INPUT_RULE_VALUE, INPUTS_OF_RULE_SCOPE,
		{ .name = "networks", .type = "[string]", .help = "Further networks from which an allowed sender needs neither SPF nor DKIM." }),
	  .result = "{rule:" MAIL_RULE_TYPE "}", .command = "rule allow", .handle = post_mail_rule },
	{ .method = "DELETE", .path = "/rules", .id = "deleteRule", .summary = "Remove a rule on a sender or an attachment",
	  .scope = "scripts", .role = API_DOMAIN_ADMIN, .inputs = API_INPUTS(INPUT_RULE_VALUE, INPUTS_OF_RULE_SCOPE),
	  .command = "rule remove", .handle = delete_mail_rule },
	{ .method = "GET", .path = "/rules/test", .id = "testRules", .summary = "Show what would happen to a message, and why",
	  .description = "A domain's administrator does not get the recipients in the site's other domains.",
	  .scope = "scripts", .role = API_DOMAIN_ADMIN,
	  .inputs = API_INPUTS(
		{ .name = "to", .flags = API_REQUIRED, .help = "The recipient's address.", .resolve = tested_recipient, .as = API_OPERAND },
		{ .name = "from", .flags = API_REQUIRED, .help = "The visible sender's address.", .as = "--from" },
		{ .name = "envelope", .help = "The sender in the envelope.", .as = "--envelope" },
		{ .name = "unverified", .type = "boolean", .help = "Neither SPF nor DKIM vouches for the message.", .as = "--unverified" },
		{ .name = "client", .help = "The IP address from which it comes.", .as = "--client" },
		{ .name = "score", .type = "'low'|'spam'|'clear-spam'", .help = "The spam filter's opinion.", .as = "--score" },
		{ .name = "attachment", .help = "The name of an attached file.", .as = "--attachment" }),
	  .result = "{recipients:[{kind:string target:string outcome:'accept'|'junk'|'refuse' reason:string scope:string|null "
	            "rule:string|null why:string}]}",
	  .command = "rule test", .handle = get_rule_test },
	{ .method = "GET", .path = "/domains/{domain}/footer", .id = "getFooter", .summary = "Show the footer of a domain's outgoing mail",
	  .description = "`no_effect` is the reason why it is not added.",
	  .scope = "scripts", .role = API_DOMAIN_ADMIN, .inputs = API_INPUTS(INPUT_FOOTER_DOMAIN),
	  .result = FOOTER_TYPE, .command = "rule footer" },
	{ .method = "PUT", .path = "/domains/{domain}/footer", .id = "setFooter", .summary = "Set the footer of a domain's outgoing mail",
	  .scope = "scripts", .role = API_DOMAIN_ADMIN,
	  .inputs = API_INPUTS(INPUT_FOOTER_DOMAIN,
		{ .name = "text", .flags = API_REQUIRED | API_LONG_TEXT, .help = "Plain text of at most 2000 bytes.", .as = "--text" }),
	  .result = FOOTER_TYPE, .command = "rule footer" },
	{ .method = "DELETE", .path = "/domains/{domain}/footer", .id = "deleteFooter", .summary = "Remove the footer of a domain",
	  .scope = "scripts", .role = API_DOMAIN_ADMIN, .inputs = API_INPUTS(INPUT_FOOTER_DOMAIN),
	  .command = "rule footer --remove" },
	{ 0 },
};
/* clang-format on */
