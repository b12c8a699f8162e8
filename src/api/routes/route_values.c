/* route_values.c - converts between the API's values and those of the commands. */
#include "route_values.h"

#include <stdarg.h>

#include "domain.h"
#include "quota_size.h"
#include "record_labels.h"
#include "text_pattern.h"
#include "words.h"

#define DOMAIN_ADMIN_SCOPES "users domains aliases groups quotas rights scripts sessions mail audit"

const char *route_user(const struct api_call *call)
{
	return call->route->role == API_USER ? call->caller.name : api_text(call, "user");
}

bool route_has(const struct api_call *call, const char *input)
{
	return json_object_get(call->input, input) != NULL;
}

bool route_is_true(const struct api_call *call, const char *input)
{
	return json_is_true(json_object_get(call->input, input));
}

const char *route_format(struct api_call *call, const char *format, ...)
{
	const char *copy;
	json_t *text;
	va_list ap;

	va_start(ap, format);
	text = json_vsprintf(format, ap);
	va_end(ap);
	copy = registry_copy(call->registry, bytes_of(json_string_value(text)));
	json_decref(text);
	return copy;
}

json_t *route_text_or_null(struct bytes text)
{
	json_t *value = text.n > 0 ? json_stringn((const char *)text.p, text.n) : NULL;

	return value != NULL ? value : json_null();
}

json_t *route_bytes_of_kb(const json_t *kb)
{
	const json_int_t number = json_integer_value(kb);

	if (!json_is_integer(kb) || number < 0)
		return json_null();
	return json_integer(number > INT64_MAX / 1024 ? INT64_MAX : number * 1024);
}

void route_add_option(json_t *options, const char *option, const char *value)
{
	if (value != NULL)
		(void)json_array_append_new(options, json_sprintf("%s=%s", option, value));
}

bool route_succeeded(json_t *result)
{
	const bool has_result = result != NULL;

	json_decref(result);
	return has_result;
}

bool route_is_in_domain(const struct api_call *call, struct bytes name, const char *domain)
{
	const size_t at = bytes_rfind(name, '@');

	if (domain == NULL)
		return true;
	if (at < name.n)
		return bytes_equal_nocase_str(bytes_from(name, at + 1), domain);
	return call->caller.domain == NULL &&
	       bytes_equal_nocase_str(bytes_of(config_string(call->config, "defaultdomain")), domain);
}

const char *route_listed_domain(const struct api_call *call)
{
	return call->caller.domain != NULL ? call->caller.domain : api_text(call, "domain");
}

void *route_refuse(struct api_call *call, unsigned status, const struct fault *why)
{
	return api_fail(call, status, "%s", why->what);
}

void *route_refused_as(struct api_call *call, unsigned status)
{
	if (call->error_status == 422)
		call->error_status = status;
	return NULL;
}

void *route_fail_stale(struct api_call *call)
{
	return api_fail(call, 503, "the change was made, but it has not reached this frontend, or was undone since");
}

bool route_check_domain(struct api_call *call, const char *name)
{
	if (route_is_in_domain(call, bytes_of(name), call->caller.domain))
		return true;
	return api_fail(call, 403, "you administer only names that end in @%s", call->caller.domain);
}

bool route_check_scopes(struct api_call *call, const char *scopes, const char *what)
{
	struct bytes rest = bytes_of(scopes), scope;

	while (call->caller.token != NULL && words_next(&rest, &scope)) {
		const char *subject = registry_copy(call->registry, scope);

		if (!api_scopes_allow(call->caller.scopes, subject, true))
			return api_fail(call, 403, "%s needs a token that also has the scope %s:write", what, subject);
	}
	return true;
}

bool route_check_admin_scopes(struct api_call *call, const char *what)
{
	return route_check_scopes(call, DOMAIN_ADMIN_SCOPES, what);
}

bool route_size(struct api_call *call, const json_t *value, const char **text_r)
{
	const json_int_t bytes = json_integer_value(value);
	uint64_t kb;

	*text_r = NULL;
	if (value == NULL)
		return true;
	if (!route_check_scopes(call, "quotas", "setting a quota"))
		return false;
	if (json_is_integer(value))
		*text_r = route_format(call, "%lldK", bytes > 0 ? (bytes - 1) / 1024 + 1 : 0);
	else
		*text_r = json_is_null(value) ? "none" : json_string_value(value);
	if (quota_parse_kb(*text_r, &kb))
		return true;
	return api_fail(call, 422, "a quota is a positive number of bytes, a size such as \"2G\", or null");
}

struct record_page {
	struct api_call *call;
	route_item_fn *describe;
	const char *domain;
	struct text_pattern pattern;
	json_t *items;
	const char *last;
	bool has_more;
};

static bool add_record_to_page(void *arg, struct bytes name, struct bytes record)
{
	struct record_page *p = arg;

	if (!text_pattern_is_in(&p->pattern, name) || !route_is_in_domain(p->call, name, p->domain))
		return true;
	p->has_more = json_array_size(p->items) == api_page_limit(p->call);
	if (p->has_more)
		return false;
	p->last = registry_copy(p->call->registry, name);
	(void)json_array_append_new(p->items, p->describe(p->call, p->last));
	return true;
}

static bool add_parsed_record_to_page(void *arg, struct bytes name, const json_t *record)
{
	return add_record_to_page(arg, name, BYTES_NONE);
}

/* Domains have no labels, and the names of the default domain are in two lists. */
static void fill_record_page(struct record_page *p, const char *kind)
{
	struct registry_txn *t = p->call->registry;
	const struct bytes after = bytes_of(api_text(p->call, "after"));
	const bool has_list = p->domain != NULL && !route_is_in_domain(p->call, BYTES_NONE, p->domain);
	const struct registry_query query = { kind,
		                              has_list ? label_in_domain(t, kind, bytes_of(p->domain)) : bytes_of(kind),
		                              query_text(t, bytes_of(api_text(p->call, "q")), BYTES_NONE) };
	struct registry_page page = { .kind = kind, .list = query.label, .after = after };

	if (bytes_equal_str(BYTES_LIT(DOMAIN_RECORDS), kind))
		registry_list_raw(t, kind, BYTES_NONE, after, add_record_to_page, p);
	else if (query.text.n >= REGISTRY_MIN_TEXT)
		registry_find_sorted(t, &query, after, add_parsed_record_to_page, p);
	else if (!registry_page(t, &page, add_record_to_page, p))
		registry_list_raw(t, kind, BYTES_NONE, after, add_record_to_page, p);
}

json_t *route_page_of_records(struct api_call *call, const char *kind, route_item_fn *describe)
{
	struct arena arena = { 0 };
	struct record_page p = { .call = call,
		                 .describe = describe,
		                 .domain = route_listed_domain(call),
		                 .pattern = text_pattern_make(bytes_of(api_text(call, "q")), &arena),
		                 .items = json_array() };
	struct fault why;

	fill_record_page(&p, kind);
	arena_fini(&arena);
	if (!registry_has_failed(call->registry, &why))
		return json_pack("{s:o s:s?}", "items", p.items, "next", p.has_more ? p.last : NULL);
	json_decref(p.items);
	return api_fail_with(call, &why);
}
