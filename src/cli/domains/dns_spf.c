/* dns_spf.c - macros and the mechanisms ptr and exists depend on the message, so they are taken as not matching. */
#include "dns_spf.h"

#include <string.h>

#include "ip_address.h"
#include "words.h"

#define SPF_MAX_LOOKUPS 10

/* The outcomes are the qualifiers "+-~?", and these. */
enum { SPF_NO_MATCH = 0, SPF_INVALID = 'i', SPF_UNKNOWN = 'u' };

struct spf_run {
	struct dns_resolver *resolver;
	struct ip_address client; /* none: a stranger, who matches only `all` and whole networks */
	unsigned lookups;
	bool has_guessed;
	const char *includes; /* words: the domains whose records were consulted */
	const char *problem;  /* for SPF_INVALID and SPF_UNKNOWN */
};

static int spf_stop(struct spf_run *run, int outcome, const char *problem)
{
	run->problem = problem;
	return outcome;
}

/* LENGTHS is "", "/24", "//64" or "/24//64". */
static bool spf_address_matches(struct spf_run *run, const char *address, struct bytes lengths)
{
	const size_t both = bytes_search(lengths, BYTES_LIT("//"));
	const struct bytes length = strchr(address, ':') != NULL ? bytes_from(lengths, both + 1)
	                                                         : bytes_sub(lengths, 0, both);
	struct ip_network network;

	return ip_network_parse(bytes_of(arena_printf(&run->resolver->arena, "%s%.*s", address, BYTES_FMT(length))),
	                        &network) &&
	       (run->client.n > 0 ? ip_network_has(&network, &run->client) : network.bits == 0);
}

/* These three return '+' for a match. */
static int spf_match_host(struct spf_run *run, const char *host, struct bytes lengths)
{
	const struct dns_answer addresses = dns_lookup_addresses(run->resolver, host);

	for (size_t i = 0; i < addresses.count; i++) {
		if (spf_address_matches(run, addresses.values[i], lengths))
			return '+';
	}
	return addresses.failure != NULL ? spf_stop(run, SPF_UNKNOWN, addresses.failure) : SPF_NO_MATCH;
}

static int spf_match_mx(struct spf_run *run, const char *domain, struct bytes lengths)
{
	const struct dns_answer *mx = dns_lookup(run->resolver, domain, "MX");
	int outcome = mx->failure != NULL ? spf_stop(run, SPF_UNKNOWN, mx->failure) : SPF_NO_MATCH;

	if (mx->count > SPF_MAX_LOOKUPS)
		return spf_stop(run, SPF_INVALID, "it refers to more than ten MX records");
	for (size_t i = 0; outcome == SPF_NO_MATCH && i < mx->count; i++)
		outcome = spf_match_host(run, strchr(mx->values[i], ' ') + 1, lengths);
	return outcome;
}

static int spf_evaluate(struct spf_run *run, const char *domain, const char *record);

static int spf_evaluate_domain(struct spf_run *run, const char *domain)
{
	const struct dns_answer texts = dns_check_select(run->resolver, domain, "v=spf1");

	run->includes = arena_printf(&run->resolver->arena, "%s %s", run->includes, domain);
	if (texts.failure != NULL)
		return spf_stop(run, SPF_UNKNOWN, texts.failure);
	if (texts.count != 1)
		return spf_stop(run, SPF_INVALID,
		                arena_printf(&run->resolver->arena, "%s must have exactly one SPF record", domain));
	return spf_evaluate(run, domain, texts.values[0]);
}

static const char *spf_absolute(struct spf_run *run, struct bytes name)
{
	return arena_printf(&run->resolver->arena, bytes_ends(name, BYTES_LIT(".")) ? "%.*s" : "%.*s.",
	                    BYTES_FMT(name));
}

static bool spf_count_lookup(struct spf_run *run)
{
	run->problem = "it needs more than ten lookups";
	return ++run->lookups <= SPF_MAX_LOOKUPS;
}

static bool spf_is_modifier(struct bytes term)
{
	return bytes_find(term, '=') < bytes_find(term, ':');
}

/* One invalid term spoils the record for all hosts, even behind the term that matches (RFC 7208 section 4.6). */
static struct bytes spf_first_invalid(struct bytes terms)
{
	struct bytes word;

	while (words_next(&terms, &word)) {
		const struct bytes term = bytes_from(word, strchr("+-~?", word.p[0]) != NULL);
		const struct bytes head = bytes_sub(term, 0, bytes_find(term, '/'));
		const struct bytes name = bytes_sub(head, 0, bytes_find(head, ':'));
		struct ip_network network;

		if (!spf_is_modifier(word) && !bytes_equal_nocase_str(term, "all") &&
		    !words_have(BYTES_LIT("a mx include ptr exists"), name) &&
		    !(words_have(BYTES_LIT("ip4 ip6"), name) &&
		      ip_network_parse(bytes_from(term, name.n + 1), &network)))
			return word;
	}
	return BYTES_NONE;
}

/* TERM is valid, and has no qualifier. */
static int spf_match(struct spf_run *run, const char *domain, struct bytes term)
{
	const struct bytes head = bytes_sub(term, 0, bytes_find(term, '/')), lengths = bytes_from(term, head.n);
	const struct bytes name = bytes_sub(head, 0, bytes_find(head, ':')), argument = bytes_from(head, name.n + 1);
	const char *target = argument.n > 0 ? spf_absolute(run, argument) : domain;
	struct ip_network network;
	int outcome;

	if (bytes_equal_nocase_str(term, "all"))
		return '+';
	if (words_have(BYTES_LIT("ip4 ip6"), name) && ip_network_parse(bytes_from(term, name.n + 1), &network))
		return (run->client.n > 0 ? ip_network_has(&network, &run->client) : network.bits == 0) ? '+'
		                                                                                        : SPF_NO_MATCH;
	if (!spf_count_lookup(run))
		return SPF_INVALID;
	if (words_have(BYTES_LIT("ptr exists"), name) || bytes_find(term, '%') < term.n) {
		run->has_guessed = true;
		return SPF_NO_MATCH;
	}
	if (bytes_equal_nocase_str(name, "a"))
		return spf_match_host(run, target, lengths);
	if (bytes_equal_nocase_str(name, "mx"))
		return spf_match_mx(run, target, lengths);
	outcome = spf_evaluate_domain(run, target);
	return outcome == '+' || outcome == SPF_INVALID || outcome == SPF_UNKNOWN ? outcome : SPF_NO_MATCH;
}

static int spf_evaluate(struct spf_run *run, const char *domain, const char *record)
{
	struct bytes rest = bytes_from(bytes_of(record), strlen("v=spf1")), term, redirect = BYTES_NONE;
	const struct bytes invalid = spf_first_invalid(rest);

	if (invalid.n > 0)
		return spf_stop(run, SPF_INVALID,
		                arena_printf(&run->resolver->arena, "\"%.*s\" is not valid", BYTES_FMT(invalid)));
	while (words_next(&rest, &term)) {
		const bool has_qualifier = strchr("+-~?", term.p[0]) != NULL;
		int outcome;

		if (bytes_starts_nocase(term, BYTES_LIT("redirect=")))
			redirect = bytes_from(term, strlen("redirect="));
		if (spf_is_modifier(term))
			continue;
		outcome = spf_match(run, domain, bytes_from(term, has_qualifier));
		if (outcome != SPF_NO_MATCH)
			return outcome == '+' && has_qualifier ? term.p[0] : outcome;
	}
	if (redirect.n == 0)
		return '?';
	if (bytes_find(redirect, '%') < redirect.n)
		return spf_stop(run, SPF_UNKNOWN, "it has macros");
	return spf_count_lookup(run) ? spf_evaluate_domain(run, spf_absolute(run, redirect)) : SPF_INVALID;
}

static struct dns_verdict spf_verdict(const struct spf_run *run, int outcome, const char *otherwise)
{
	return (struct dns_verdict){ outcome == SPF_UNKNOWN ? DNS_UNKNOWN : DNS_DIFFERENT, "",
		                     outcome == SPF_UNKNOWN || outcome == SPF_INVALID ? run->problem : otherwise };
}

static struct dns_verdict spf_check_host(struct dns_resolver *r, const char *domain, const char *published,
                                         struct bytes host)
{
	const struct dns_answer addresses = dns_lookup_addresses(r, arena_printf(&r->arena, "%.*s.", BYTES_FMT(host)));

	if (addresses.count == 0)
		return (struct dns_verdict){
			DNS_UNKNOWN, "", arena_printf(&r->arena, "the addresses of %.*s are not known", BYTES_FMT(host))
		};
	for (size_t i = 0; i < addresses.count; i++) {
		struct spf_run run = { .resolver = r, .includes = "" };
		int outcome;

		(void)ip_address_parse(bytes_of(addresses.values[i]), &run.client);
		outcome = spf_evaluate(&run, domain, published);
		if (outcome != '+' && outcome != SPF_INVALID && run.has_guessed)
			return (struct dns_verdict){ DNS_UNKNOWN, "", "it depends on macros, ptr or exists" };
		if (outcome != '+')
			return spf_verdict(&run, outcome,
			                   arena_printf(&r->arena, "it does not allow %s, an address of %.*s",
			                                addresses.values[i], BYTES_FMT(host)));
	}
	return (struct dns_verdict){ DNS_RIGHT, "", "" };
}

struct dns_verdict dns_spf_compare(struct dns_resolver *r, const struct dns_record *needed, const char *published)
{
	struct spf_run stranger = { .resolver = r, .includes = "" };
	const int outcome = spf_evaluate(&stranger, needed->name, published);
	struct dns_verdict v = { DNS_RIGHT, "", "" };
	struct bytes word;

	if (outcome != '-' && outcome != '~')
		return spf_verdict(&stranger, outcome, "it does not fail other hosts; end it with ~all");
	for (struct bytes rest = bytes_of(needed->value); words_next(&rest, &word);) {
		if (bytes_starts(word, BYTES_LIT("include:")) &&
		    !words_have(bytes_of(stranger.includes),
		                bytes_of(spf_absolute(&stranger, bytes_from(word, strlen("include:"))))))
			return (struct dns_verdict){ DNS_DIFFERENT, "",
				                     arena_printf(&r->arena, "it lacks %.*s", BYTES_FMT(word)) };
	}
	/* Missing addresses and MX records are reported under their own names. */
	if (strcmp(published, needed->value) == 0)
		return v;
	for (struct bytes rest = bytes_of(needed->hosts); v.state == DNS_RIGHT && words_next(&rest, &word);)
		v = spf_check_host(r, needed->name, published, word);
	return v;
}
