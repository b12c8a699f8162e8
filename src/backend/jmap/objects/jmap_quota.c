/* jmap_quota.c - Quota (RFC 9425): one object for each limited resource of each quota root in the account. A root above
 * the account and the quota of a domain would reveal other users' usage, and are left out. */
#include <stdlib.h>

#include "mail_quota.h"
#include "map.h"
#include "objects_types.h"
#include "order.h"
#include "type_private.h"

static const struct quota_kind {
	enum quota_resource resource;
	char letter; /* in the id */
	const char *resource_type, *type;
	uint64_t unit;
} quota_kinds[] = {
	{ QUOTA_STORAGE, 's', "octets", "Email", 1024 },
	{ QUOTA_MESSAGE, 'e', "count", "Email", 1 },
	{ QUOTA_MAILBOX, 'm', "count", "Mailbox", 1 },
};

static json_t *quota_amount(uint64_t count, uint64_t unit)
{
	return json_integer(count > (uint64_t)JMAP_MAX_INT / unit ? JMAP_MAX_INT : (json_int_t)(count * unit));
}

static json_t *quota_root_name(const struct call *c, struct bytes root)
{
	struct buffer external = { 0 }, text = { 0 };

	names_to_external(&c->task.user.names, root, &external);
	names_mutf7_to_utf8(buffer_bytes(&external), &text);
	buffer_fini(&external);
	return jmap_adopt_string(&text);
}

static json_t *quota_object(const struct call *c, const struct quota *q, const struct quota_kind *kind)
{
	const uint64_t limit = q->limits.limit[kind->resource];
	const uint64_t warning = mail_quota_warning_level(&c->task.user, q, kind->resource);
	/* The id does not depend on the owner's name. */
	const unsigned long long hash = entry_hash(bytes_from(q->root, c->root.n));
	json_t *types = json_pack("[s]", kind->type);

	if (kind->resource == QUOTA_STORAGE && c->is_owner && q->root.n == c->root.n)
		(void)json_array_append_new(types, json_string("SieveScript"));
	return json_pack("{s:o, s:s, s:o, s:o, s:o, s:s, s:o, s:o}", "id",
	                 json_sprintf("Q%c%016llx", kind->letter, hash), "resourceType", kind->resource_type, "used",
	                 quota_amount(q->used[kind->resource], 1), "hardLimit", quota_amount(limit, kind->unit),
	                 "warnLimit", warning < limit ? quota_amount(warning, kind->unit) : json_null(), "scope",
	                 "account", "name", quota_root_name(c, q->root), "types", types);
}

/* Add the quotas that apply to MAILBOX to QUOTAS, unless their root is in ROOTS already. */
static bool add_quotas_of(struct call *c, struct store_view *v, struct bytes mailbox, struct map *roots, json_t *quotas)
{
	struct mail_error e;
	struct quota q;

	if (!mail_quota_of(&c->task.user, v, mailbox, &q, &e))
		return e.code == MAIL_NO_MAILBOX || e.code == MAIL_DENIED || call_fail_with(c, &e);
	if (q.root.n == 0 || !names_is_in_tree(q.root, c->root) || map_put(roots, q.root, quotas) != NULL)
		return true;
	for (size_t i = 0; i < sizeof(quota_kinds) / sizeof(*quota_kinds); i++) {
		if (q.limits.is_limited[quota_kinds[i].resource])
			(void)json_array_append_new(quotas, quota_object(c, &q, &quota_kinds[i]));
	}
	return true;
}

static json_t *list_quotas(struct call *c)
{
	const struct ledger *l = jmap_ledger(c);
	struct store_view *v = l != NULL ? call_view(c) : NULL;
	struct bytes *names;
	struct map roots = { 0 };
	json_t *quotas;
	size_t count = 0;
	bool ok = true;

	if (v == NULL)
		return NULL;
	names = arena_array(&c->task.arena, l->folder_count, sizeof(*names));
	for (uint32_t i = 1; i < l->folder_count; i++) {
		if (l->folders[i].id != NULL)
			names[count++] = bytes_of(l->folders[i].name);
	}
	qsort(names, count, sizeof(*names), order_bytes);
	quotas = call_keep(c, json_array());
	for (size_t i = 0; ok && i < count; i++)
		ok = add_quotas_of(c, v, names[i], &roots, quotas);
	map_fini(&roots);
	store_view_close(&v);
	return ok ? json_incref(quotas) : NULL;
}

/* A client sees only the types whose capabilities it uses, and no quota without a type. A client that uses none of
 * them would see nothing, so it gets the quotas of mail. */
static void adapt_quotas(struct call *c, json_t *all)
{
	const bool uses_sieve = jmap_list_has(c->head.using, "urn:ietf:params:jmap:sieve");
	const bool uses_mail = !uses_sieve || jmap_list_has(c->head.using, "urn:ietf:params:jmap:mail");

	for (size_t i = json_array_size(all); i-- > 0;) {
		json_t *types = json_object_get(json_array_get(all, i), "types");

		for (size_t k = json_array_size(types); k-- > 0;) {
			const bool is_script = bytes_equal_str(jmap_bytes(json_array_get(types, k)), "SieveScript");

			if (!(is_script ? uses_sieve : uses_mail))
				(void)json_array_remove(types, k);
		}
		if (json_array_size(types) == 0)
			(void)json_array_remove(all, i);
	}
}

static bool check_quota_condition(struct call *c, json_t *condition)
{
	return type_check_condition(c, condition, "name scope resourceType type", "");
}

static bool quota_matches(struct call *c, json_t *condition, json_t *quota)
{
	const json_t *type = json_object_get(condition, "type"), *types = json_object_get(quota, "types");
	bool has_type = type == NULL;

	for (size_t i = 0; i < json_array_size(types); i++)
		has_type = has_type || json_equal(type, json_array_get(types, i));
	return type_name_matches(condition, quota) && type_property_matches(condition, quota, "scope") &&
	       type_property_matches(condition, quota, "resourceType") && has_type;
}

static const struct jmap_property quota_properties[] = {
	{ "id", JMAP_SERVER_SET, NULL },
	{ "resourceType", JMAP_SERVER_SET, NULL },
	{ "used", JMAP_SERVER_SET | JMAP_MINOR | JMAP_SORTABLE, NULL },
	{ "hardLimit", JMAP_SERVER_SET, NULL },
	{ "scope", JMAP_SERVER_SET, NULL },
	{ "name", JMAP_SERVER_SET | JMAP_SORTABLE, NULL },
	{ "types", JMAP_SERVER_SET, NULL },
	{ "warnLimit", JMAP_SERVER_SET, NULL },
	{ "softLimit", JMAP_SERVER_SET, NULL },
	{ "description", JMAP_SERVER_SET, NULL },
	{ NULL, 0, NULL },
};

const struct jmap_type jmap_quota_type = {
	.name = "Quota",
	.properties = quota_properties,
	.list = list_quotas,
	.adapt = adapt_quotas,
	.check_condition = check_quota_condition,
	.matches = quota_matches,
};
