/* trace_scope.c - one message can reach several domains, so each event is checked separately. It is shown only if it
 * names a user whose mail the caller could read, or else an address of the domain. */
#include "trace_scope.h"

#include <string.h>

#include "domain.h"
#include "policy.h"
#include "user_checks.h"
#include "user_name.h"
#include "utc.h"

/* NAME may also be an address. */
static bool is_readable_name(struct api_call *call, const char *name)
{
	if (!domain_is_same(domain_of_user(call->config, bytes_of(name)), bytes_of(call->caller.domain)))
		return false;
	if (user_name_same(call->config, bytes_of(name), bytes_of(call->caller.name)))
		return true;
	if (auth_is_privileged(call->config, bytes_of(name)))
		return false;
	return !user_is_domain_admin(call, name) && !user_is_appointed_admin(call, name);
}

/* Through an alias, the rule of another domain or of its user may have decided. */
static bool has_foreign_rule(const struct api_call *call, const json_t *event)
{
	const char *scope = json_get_text(event, "scope");

	if (scope[0] == '\0' || strcmp(scope, "site") == 0)
		return false;
	if (strcmp(scope, "user") == 0)
		return json_get_text(event, "user")[0] == '\0';
	return !domain_is_same(bytes_of(scope), bytes_of(call->caller.domain));
}

static bool is_visible_event(struct api_call *call, const json_t *event)
{
	const char *user = json_get_text(event, "user"), *to = json_get_text(event, "to");
	const struct bytes name = json_get_bytes(event, "event");
	const bool is_of_recipient = bytes_starts(name, BYTES_LIT("mail.mta.")) ||
	                             bytes_equal_str(name, "mail.message.judged");

	if (has_foreign_rule(call, event))
		return false;
	/* Such an event may be about another administrator's mail, and a match would reveal its subject. */
	if (user[0] == '\0')
		return api_text(call, "subject") == NULL && is_readable_name(call, to);
	/* Postfix's events name the sender as the user, and their recipient may be the target of a foreign alias. A
	 * decision may cite the rules of the address's domain. */
	if (is_of_recipient && to[0] != '\0' && !is_readable_name(call, to))
		return false;
	return is_readable_name(call, user);
}

static bool names_mailbox(const json_t *events, const json_t *place)
{
	for (size_t i = 0; i < json_array_size(events); i++) {
		const json_t *event = json_array_get(events, i);

		if (!json_equal(json_object_get(event, "mbox"), json_object_get(place, "mbox")))
			continue;
		if (json_equal(json_object_get(event, "uid"), json_object_get(place, "uid")))
			return true;
	}
	return false;
}

void trace_limit_to_domain(struct api_call *call, json_t *story)
{
	const json_t *domain = domain_find(call->registry, bytes_of(call->caller.domain));
	json_t *events = json_array(), *places = json_array(), *item;
	char created[UTC_TEXT];
	size_t i;

	/* An earlier domain may have had this name. */
	utc_text((int64_t)json_get_number(domain, "created"), "%Y-%m-%dT%H:%M:%S", created);
	json_array_foreach (json_object_get(story, "events"), i, item) {
		if (strcmp(json_get_text(item, "time"), created) < 0 || !is_visible_event(call, item))
			continue;
		if (json_object_get(item, "user") == NULL)
			(void)json_object_del(item, "subject");
		(void)json_array_append(events, item);
	}
	json_array_foreach (json_object_get(story, "last_seen"), i, item) {
		if (names_mailbox(events, item))
			(void)json_array_append(places, item);
	}
	(void)json_object_set_new(story, "events", events);
	(void)json_object_set_new(story, "last_seen", places);
}
