/* dns_check.c - a published record is right if it has the needed effect, however it is written. */
#include "dns_check.h"

#include <string.h>
#include <strings.h>

#include "dns_spf.h"
#include "ip_address.h"
#include "words.h"

const char *dns_state_name(enum dns_state state)
{
	return (const char *const[]){ "right", "unknown", "missing", "different" }[state];
}

/* The value of TAG in a list such as "v=DKIM1; p=...", without spaces. NULL if it is not there. */
static const char *dns_tag(struct arena *a, const char *list, const char *tag)
{
	for (struct bytes rest = bytes_of(list); rest.n > 0; rest = bytes_from(rest, bytes_find(rest, ';') + 1)) {
		const struct bytes item = bytes_sub(rest, 0, bytes_find(rest, ';'));
		const size_t sign = bytes_find(item, '=');
		char *value, *end;

		if (sign == item.n || !bytes_equal_str(bytes_trim(bytes_sub(item, 0, sign)), tag))
			continue;
		end = value = arena_str(a, bytes_from(item, sign + 1));
		for (const char *p = value; *p != '\0'; p++) {
			if (*p != ' ')
				*end++ = *p;
		}
		*end = '\0';
		return value;
	}
	return NULL;
}

static bool has_same_tag(struct arena *a, const char *found, const char *needed, const char *tag)
{
	return bytes_equal(bytes_of(dns_tag(a, found, tag)), bytes_of(dns_tag(a, needed, tag)));
}

static struct dns_verdict right_if(bool is_right, const char *otherwise)
{
	return (struct dns_verdict){ is_right ? DNS_RIGHT : DNS_DIFFERENT, "", is_right ? "" : otherwise };
}

static bool has_dns_value(const struct dns_answer *answer, const char *value)
{
	for (size_t i = 0; i < answer->count; i++) {
		if (strcasecmp(answer->values[i], value) == 0)
			return true;
	}
	return false;
}

/* V with the values of ANSWER. If there are none, that decides. */
static struct dns_verdict with_answer(struct dns_resolver *r, const struct dns_answer *answer, struct dns_verdict v)
{
	struct buffer found = { 0 };

	if (answer->failure != NULL)
		return (struct dns_verdict){ DNS_UNKNOWN, "", answer->failure };
	if (answer->count == 0)
		return (struct dns_verdict){ DNS_MISSING, "", "" };
	for (size_t i = 0; i < answer->count; i++)
		buffer_addf(&found, "%s%s", i > 0 ? ", " : "", answer->values[i]);
	v.found = arena_adopt_str(&r->arena, &found);
	return v;
}

struct dns_answer dns_check_select(struct dns_resolver *r, const char *name, const char *version)
{
	const struct dns_answer *all = dns_lookup(r, name, "TXT");
	struct dns_answer some = { .failure = all->failure,
		                   .values = arena_array(&r->arena, all->count, sizeof(char *)) };
	const size_t length = strlen(version);

	for (size_t i = 0; i < all->count; i++) {
		if (strncasecmp(all->values[i], version, length) == 0 && strchr(" ;", all->values[i][length]) != NULL)
			some.values[some.count++] = all->values[i];
	}
	return some;
}

static struct dns_verdict compare_dkim(struct arena *a, const char *published, const char *needed)
{
	const char *kind = dns_tag(a, published, "k"), *hashes = dns_tag(a, published, "h");

	if (!has_same_tag(a, published, needed, "p"))
		return right_if(false, "it has another key");
	return right_if((kind == NULL || strcmp(kind, "rsa") == 0) &&
	                        (hashes == NULL || strstr(hashes, "sha256") != NULL),
	                "it must allow k=rsa and h=sha256");
}

/* -1 for an invalid one. */
static int dmarc_strictness(const char *policy)
{
	static const char *const policies[] = { "none", "quarantine", "reject" };
	int i = 2;

	while (i >= 0 && !bytes_equal_nocase_str(bytes_of(policy), policies[i]))
		i--;
	return i;
}

static struct dns_verdict compare_dmarc(struct arena *a, const char *published, const char *needed)
{
	const int least = dmarc_strictness(dns_tag(a, needed, "p"));
	const char *below = dns_tag(a, published, "sp"), *share = dns_tag(a, published, "pct");

	return right_if(dmarc_strictness(dns_tag(a, published, "p")) >= least &&
	                        (below == NULL || dmarc_strictness(below) >= least) &&
	                        (least == 0 || share == NULL || strcmp(share, "100") == 0),
	                "its policy is weaker");
}

/* Receivers ignore all records of a kind if there are several. The version is optional in a DKIM record. */
static struct dns_verdict check_text(struct dns_resolver *r, const struct dns_record *needed)
{
	const char *version = arena_str(&r->arena, bytes_make(needed->value, strcspn(needed->value, " ;")));
	const struct dns_answer answer = strncmp(version, "v=", 2) != 0 || strcmp(version, "v=DKIM1") == 0
	                                         ? *dns_lookup(r, needed->name, "TXT")
	                                         : dns_check_select(r, needed->name, version);
	const char *published = answer.count == 1 ? answer.values[0] : NULL;
	struct dns_verdict v;

	if (published == NULL)
		v = right_if(false, "there must be only one");
	else if (strcmp(version, "v=spf1") == 0)
		v = dns_spf_compare(r, needed, published);
	else if (strcmp(version, "v=DKIM1") == 0)
		v = compare_dkim(&r->arena, published, needed->value);
	else if (strcmp(version, "v=DMARC1") == 0)
		v = compare_dmarc(&r->arena, published, needed->value);
	else if (strcmp(version, "v=STSv1") == 0)
		v = right_if(has_same_tag(&r->arena, published, needed->value, "id"), "the policy has changed");
	else if (strcmp(version, "v=TLSRPTv1") == 0)
		v = right_if(bytes_of(dns_tag(&r->arena, published, "rua")).n > 0, "it has no address in rua=");
	else
		v = right_if(strcmp(published, needed->value) == 0, "");
	return with_answer(r, &answer, v);
}

/* VALUE without its first COUNT numbers. */
static const char *after_numbers(const char *value, unsigned count)
{
	for (; count > 0; count--)
		value = strchr(value, ' ') + 1;
	return value;
}

/* Priorities and weights are the operator's choice. A foreign MX would be outside the MTA-STS policy. */
static struct dns_verdict compare_targets(struct arena *a, const struct dns_answer *answer,
                                          const struct dns_record *needed)
{
	const unsigned numbers = needed->hosts != NULL ? 1 : 2;
	bool has_target = false;

	for (size_t i = 0; i < answer->count; i++) {
		const char *target = after_numbers(answer->values[i], numbers);

		if (needed->hosts != NULL &&
		    !words_have(bytes_of(needed->hosts), bytes_make(target, strlen(target) - 1)))
			return right_if(false, arena_printf(a, "%s is not in mx_hosts", target));
		has_target = has_target || strcasecmp(target, after_numbers(needed->value, numbers)) == 0;
	}
	return has_target || needed->hosts == NULL ? right_if(has_target, "")
	                                           : (struct dns_verdict){ DNS_MISSING, "", "" };
}

/* Addresses of the target are as good as the alias. */
static struct dns_verdict check_alias(struct dns_resolver *r, const struct dns_record *needed)
{
	const struct dns_answer *alias = dns_lookup(r, needed->name, "CNAME");
	struct dns_answer own, target;
	bool is_right = true;

	if (alias->failure != NULL || has_dns_value(alias, needed->value))
		return with_answer(r, alias, right_if(true, ""));
	own = dns_lookup_addresses(r, needed->name);
	target = dns_lookup_addresses(r, needed->value);
	for (size_t i = 0; i < own.count; i++)
		is_right = is_right && has_dns_value(&target, own.values[i]);
	if (own.failure != NULL || target.failure != NULL)
		return with_answer(r, own.failure != NULL ? &own : &target, right_if(false, ""));
	return with_answer(r, alias->count > 0 ? alias : &own, right_if(is_right && own.count > 0, ""));
}

/* Senders need one record that matches. */
static struct dns_verdict compare_tlsa(const struct dns_answer *answer, const struct dns_record *needed)
{
	for (size_t i = 0; !has_dns_value(answer, needed->value) && i < answer->count; i++) {
		if (strncmp(answer->values[i], "3 1 1 ", 6) != 0)
			return (struct dns_verdict){ DNS_UNKNOWN, "", "only records of the form 3 1 1 are compared" };
	}
	return right_if(has_dns_value(answer, needed->value), "senders that use DANE cannot deliver mail to this host");
}

struct dns_verdict dns_check_record(struct dns_resolver *r, const struct dns_record *needed)
{
	const struct dns_answer *answer = dns_lookup(r, needed->name, needed->type);

	if (strcmp(needed->type, "TXT") == 0)
		return check_text(r, needed);
	if (strcmp(needed->type, "CNAME") == 0)
		return check_alias(r, needed);
	return with_answer(r, answer,
	                   strcmp(needed->type, "TLSA") == 0 ? compare_tlsa(answer, needed)
	                                                     : compare_targets(&r->arena, answer, needed));
}

static struct ip_address address_in(const char *value)
{
	struct ip_address address = { 0 };

	(void)ip_address_parse(bytes_of(value), &address);
	return address;
}

static bool has_only_addresses(const struct dns_answer *answer, struct bytes needed)
{
	struct ip_network one;
	struct bytes word;
	size_t count = 0, found = 0;

	for (; words_next(&needed, &word) && ip_network_parse(word, &one); count++) {
		for (size_t i = 0; i < answer->count; i++) {
			const struct ip_address address = address_in(answer->values[i]);

			found += ip_network_has(&one, &address);
		}
	}
	return found == count && answer->count == count;
}

struct dns_verdict dns_check_addresses(struct dns_resolver *r, const char *host, const char *needed)
{
	const struct dns_answer addresses = dns_lookup_addresses(r, arena_printf(&r->arena, "%s.", host));
	bool has_loopback = false;

	if (needed[0] != '\0')
		return with_answer(r, &addresses,
		                   right_if(has_only_addresses(&addresses, bytes_of(needed)),
		                            "it must have the service address, and no other"));
	for (size_t i = 0; i < addresses.count; i++) {
		const struct ip_address address = address_in(addresses.values[i]);

		has_loopback = has_loopback || ip_address_is_loopback(&address);
	}
	return with_answer(r, &addresses, right_if(!has_loopback, "other hosts cannot reach a loopback address"));
}

static const char *reverse_name(struct arena *a, const char *value)
{
	const struct ip_address address = address_in(value);
	const char *name = address.n == 4 ? "in-addr.arpa." : "ip6.arpa.";

	for (const uint8_t *p = address.bytes; p < address.bytes + address.n; p++)
		name = address.n == 4 ? arena_printf(a, "%u.%s", *p, name)
		                      : arena_printf(a, "%x.%x.%s", *p & 15, *p >> 4, name);
	return name;
}

struct dns_verdict dns_check_reverse(struct dns_resolver *r, const char *host)
{
	const char *name = arena_printf(&r->arena, "%s.", host);
	const struct dns_answer addresses = dns_lookup_addresses(r, name);
	struct dns_verdict worst = { DNS_UNKNOWN, "", "the host's addresses are not known" };

	for (size_t i = 0; i < addresses.count; i++)
		dns_lookup_announce(r, reverse_name(&r->arena, addresses.values[i]), "PTR");
	for (size_t i = 0; i < addresses.count; i++) {
		const struct dns_answer *names = dns_lookup(r, reverse_name(&r->arena, addresses.values[i]), "PTR");
		struct dns_verdict v = with_answer(r, names, right_if(has_dns_value(names, name), ""));

		if (v.state > DNS_UNKNOWN)
			v.detail = arena_printf(&r->arena, "the owner of the address %s can set it",
			                        addresses.values[i]);
		if (i == 0 || v.state > worst.state)
			worst = v;
	}
	return worst;
}
