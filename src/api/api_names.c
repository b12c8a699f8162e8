/* api_names.c - names are spelled as the commands would spell them before they are checked, so that the check and the
 * command cannot mean different users. */
#include "api_names.h"

#include "domain.h"
#include "policy.h"
#include "user_name.h"

static bool is_callers_domain(struct api_call *call, struct bytes domain)
{
	struct buffer normalized = { 0 };
	const bool is_same = domain_normalize(domain, &normalized, NULL) &&
	                     bytes_equal_str(buffer_bytes(&normalized), call->caller.domain);

	buffer_fini(&normalized);
	return is_same;
}

const char *api_any_user(struct api_call *call, const char *text)
{
	struct buffer spelled = { 0 };
	struct account account;
	struct bytes name;

	if (account_by_name(call->registry, call->config, bytes_of(text), &account))
		buffer_add_str(&spelled, account.name);
	else
		domain_spell_user(call->config, bytes_of(text), &spelled);
	name = bytes_of(registry_adopt(call->registry, &spelled));
	if (call->caller.domain == NULL)
		return (const char *)name.p;
	if (!is_callers_domain(call, domain_of_user(call->config, name)))
		return api_fail(call, 403, "%s is not in the domain %s", text, call->caller.domain);
	if (auth_is_privileged(call->config, name) && !auth_only_administers_domain(call->config, name))
		return api_fail(call, 403, "%s has rights outside the domain", text);
	return (const char *)name.p;
}

const char *api_user(struct api_call *call, const char *text)
{
	const char *name = api_any_user(call, text);
	struct account account;

	if (name == NULL || account_by_name(call->registry, call->config, bytes_of(name), &account))
		return name;
	return api_fail(call, 404, "there is no user %s", text);
}

const char *api_domain(struct api_call *call, const char *text)
{
	struct buffer normalized = { 0 };
	const char *domain = NULL;

	if (call->caller.domain != NULL && !is_callers_domain(call, bytes_of(text)))
		return api_fail(call, 403, "you do not administer the domain %s", text);
	if (domain_normalize(bytes_of(text), &normalized, NULL) && domain_exists(call->registry, bytes_of(text)))
		domain = registry_copy(call->registry, buffer_bytes(&normalized));
	buffer_fini(&normalized);
	return domain != NULL ? domain : api_fail(call, 404, "there is no domain %s", text);
}
