/* mail_rules.c - reads, checks and changes the records of the site's and the domains' rules. */
#include "mail_rules.h"

#include <string.h>

#include "address.h"
#include "domain.h"
#include "ip_address.h"
#include "utf8.h"

#define MAX_SENDER_RECORD_NAME (REGISTRY_MAX_KEY - sizeof(SENDER_RULE_RECORDS) + 1)

struct sender_rule sender_rule_of(const json_t *record)
{
	return (struct sender_rule){ .action = sender_action_of(json_object_get(record, "action")),
		                     .networks = json_object_get(record, "networks") };
}

/* Empty: it would be too long for a key. */
static struct bytes sender_record_name(struct bytes scope, struct bytes entry, char room[MAX_SENDER_RECORD_NAME])
{
	const size_t length = scope.n + 1 + entry.n;

	if (length > MAX_SENDER_RECORD_NAME)
		return BYTES_NONE;
	memcpy(room, scope.p, scope.n);
	room[scope.n] = '/';
	memcpy(room + scope.n + 1, entry.p, entry.n);
	return bytes_make(room, length);
}

struct sender_rule mail_rules_sender(struct registry_txn *t, struct bytes scope, struct bytes entry)
{
	char room[MAX_SENDER_RECORD_NAME];
	const struct bytes name = sender_record_name(scope, entry, room);

	return sender_rule_of(name.n > 0 ? registry_peek(t, SENDER_RULE_RECORDS, name) : NULL);
}

const json_t *mail_rules_kinds(struct registry_txn *t, struct bytes scope)
{
	return json_object_get(registry_peek(t, RULE_SCOPE_RECORDS, scope), "attachments");
}

uint64_t mail_rules_sender_count(struct registry_txn *t, struct bytes scope)
{
	return json_get_number(registry_peek(t, RULE_SCOPE_RECORDS, scope), "senders");
}

struct bytes mail_rules_footer(struct registry_txn *t, struct bytes domain)
{
	return json_get_bytes(registry_peek(t, RULE_SCOPE_RECORDS, domain), "footer");
}

bool mail_rules_is_own_domain(struct registry_txn *t, const struct config *config, struct bytes domain)
{
	while (domain.n > 0) {
		if (address_domain_is_ours(t, config, domain))
			return true;
		(void)bytes_cut(&domain, '.');
	}
	return false;
}

bool mail_rules_check_network(struct bytes text, struct fault *why)
{
	struct ip_network network;
	unsigned min_bits;

	if (!ip_network_parse(text, &network))
		return fault_set(why, FAULT_CLIENT, "a network has the form 192.0.2.7, 192.0.2.0/24 or 2001:db8::/64");
	min_bits = network.base.n == 4 ? MIN_RULE_BITS_IPV4 : MIN_RULE_BITS_IPV6;
	if (network.bits < min_bits)
		return fault_set(
			why, FAULT_CLIENT,
			"the network %.*s is too wide, because anybody in it could forge the sender; the widest is /%u",
			BYTES_FMT(text), min_bits);
	if (ip_address_is_loopback(&network.base))
		return fault_set(
			why, FAULT_CLIENT,
			"a loopback address cannot vouch for a sender, because any program on a host can use it");
	return true;
}

bool mail_rules_check_footer(struct bytes text, struct fault *why)
{
	if (text.n == 0)
		return fault_set(why, FAULT_CLIENT, "the footer is empty");
	if (utf8_valid_prefix(text) < text.n)
		return fault_set(why, FAULT_CLIENT, "the footer is not in UTF-8");
	if (text.n > MAX_FOOTER_BYTES)
		return fault_set(why, FAULT_CLIENT, "a footer can have at most %d bytes, and this has %zu",
		                 MAX_FOOTER_BYTES, text.n);
	for (; text.n > 0; text = bytes_from(text, utf8_length(text))) {
		const uint32_t c = utf8_value(text, utf8_length(text));

		if (utf8_is_control(c) && c != '\n')
			return fault_set(why, FAULT_CLIENT, "a footer cannot have tabs or other control characters");
	}
	return true;
}

static struct bytes text_in_array(const json_t *array, size_t index)
{
	return bytes_of(json_string_value(json_array_get(array, index)));
}

/* Whether the sorted ARRAY has TEXT. *POSITION_R is where it is, or belongs. */
static bool find_in_sorted_array(const json_t *array, struct bytes text, size_t *position_r)
{
	size_t i = 0;

	while (i < json_array_size(array) && bytes_compare(text_in_array(array, i), text) < 0)
		i++;
	*position_r = i;
	return bytes_equal(text_in_array(array, i), text);
}

/* False: the sorted array MEMBER of RECORD lacks TEXT, and has MAX elements. */
static bool add_to_array_member(json_t *record, const char *member, const char *text, size_t max)
{
	json_t *array = json_object_get(record, member);
	size_t position;

	if (find_in_sorted_array(array, bytes_of(text), &position))
		return true;
	if (json_array_size(array) >= max)
		return false;
	if (!json_is_array(array)) {
		array = json_array();
		(void)json_object_set_new(record, member, array);
	}
	(void)json_array_insert_new(array, position, json_string(text));
	return true;
}

static bool add_rule_networks(json_t *record, const json_t *networks, struct fault *why)
{
	for (size_t i = 0; i < json_array_size(networks); i++) {
		const char *network = json_string_value(json_array_get(networks, i));

		if (!mail_rules_check_network(bytes_of(network), why))
			return false;
		if (!add_to_array_member(record, "networks", network, MAX_RULE_NETWORKS))
			return fault_set(why, FAULT_LIMIT, "a sender can have at most %d networks", MAX_RULE_NETWORKS);
	}
	return true;
}

/* Whether ENTRY is DOMAIN, or a domain above it. */
static bool entry_covers_domain(struct bytes entry, struct bytes domain)
{
	while (domain.n > entry.n)
		(void)bytes_cut(&domain, '.');
	return bytes_equal_nocase(entry, domain);
}

/* Blocks also apply to the mail between colleagues, and to the site's alerts. */
static bool blocks_own_mail(struct registry_txn *t, const struct config *config, struct bytes scope, struct bytes entry)
{
	if (bytes_find(entry, '@') < entry.n)
		return false;
	if (!bytes_equal_str(scope, SITE_SCOPE))
		return entry_covers_domain(entry, scope);
	return address_domain_is_ours(t, config, entry);
}

static bool check_sender_rule(struct registry_txn *t, const struct config *config, struct bytes scope,
                              struct bytes entry, const struct sender_rule *rule, struct fault *why)
{
	if (rule->action == SENDER_BLOCKED && blocks_own_mail(t, config, scope, entry))
		return fault_set(why, FAULT_CLIENT,
		                 "blocking %.*s would send the mail between your own users to Junk; "
		                 "a stranger's mail from your own domains goes there anyway",
		                 BYTES_FMT(entry));
	if (json_array_size(rule->networks) > 0 && mail_rules_is_own_domain(t, config, sender_entry_domain(entry)))
		return fault_set(why, FAULT_CLIENT,
		                 "no network can vouch for %.*s, which belongs to this site; "
		                 "add a device, or name the network in the domain's SPF record",
		                 BYTES_FMT(entry));
	return true;
}

static bool count_new_sender(struct registry_txn *t, struct bytes scope, struct fault *why)
{
	json_t *summary = registry_edit(t, RULE_SCOPE_RECORDS, scope);
	const uint64_t count = json_get_number(summary, "senders");

	if (count >= MAX_SCOPE_SENDERS)
		return fault_set(why, FAULT_LIMIT, "at most %d senders can be allowed or blocked", MAX_SCOPE_SENDERS);
	registry_set_number(summary, "senders", count + 1);
	return true;
}

static void count_removed_sender(struct registry_txn *t, struct bytes scope)
{
	json_t *summary = registry_edit(t, RULE_SCOPE_RECORDS, scope);
	const uint64_t count = json_get_number(summary, "senders");

	registry_set_number(summary, "senders", count > 0 ? count - 1 : 0);
}

bool mail_rules_set_sender(struct registry_txn *t, const struct config *config, struct bytes scope, struct bytes entry,
                           const struct sender_rule *rule, struct fault *why)
{
	char room[MAX_SENDER_RECORD_NAME];
	const struct bytes name = sender_record_name(scope, entry, room);
	json_t *record;
	bool exists;

	if (name.n == 0)
		return fault_set(why, FAULT_CLIENT, "the sender is too long for a rule of this domain");
	exists = registry_get(t, SENDER_RULE_RECORDS, name) != NULL;
	if (rule->action == SENDER_UNLISTED) {
		if (!exists)
			return fault_set(why, FAULT_CLIENT, "%.*s is neither allowed nor blocked", BYTES_FMT(entry));
		registry_remove(t, SENDER_RULE_RECORDS, name);
		count_removed_sender(t, scope);
		return true;
	}
	if (!check_sender_rule(t, config, scope, entry, rule, why))
		return false;
	if (!exists && !count_new_sender(t, scope, why))
		return false;
	record = registry_edit(t, SENDER_RULE_RECORDS, name);
	registry_set_text(record, "action", bytes_of(sender_action_name(rule->action)));
	if (rule->action == SENDER_BLOCKED)
		(void)json_object_del(record, "networks");
	return add_rule_networks(record, rule->networks, why);
}

bool mail_rules_refuse_kind(struct registry_txn *t, struct bytes scope, const char *kind, struct fault *why)
{
	if (!add_to_array_member(registry_edit(t, RULE_SCOPE_RECORDS, scope), "attachments", kind, MAX_SCOPE_KINDS))
		return fault_set(why, FAULT_LIMIT, "at most %d kinds of attachments can be refused", MAX_SCOPE_KINDS);
	return true;
}

bool mail_rules_remove_kind(struct registry_txn *t, struct bytes scope, const char *kind, struct fault *why)
{
	json_t *kinds = json_object_get(registry_edit(t, RULE_SCOPE_RECORDS, scope), "attachments");
	size_t position;

	if (!find_in_sorted_array(kinds, bytes_of(kind), &position))
		return fault_set(why, FAULT_CLIENT, "there is no rule for %s here", kind);
	(void)json_array_remove(kinds, position);
	return true;
}

void mail_rules_set_footer(struct registry_txn *t, struct bytes domain, struct bytes text)
{
	registry_set_text(registry_edit(t, RULE_SCOPE_RECORDS, domain), "footer", text);
}
