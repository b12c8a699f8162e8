/* imip_sender.c - ranks the senders of scheduling mail, and compares them with a meeting's binding. */
#include "imip_sender.h"

#include <openssl/sha.h>

#include "itip.h"
#include "words.h"

/* The owner of a domain gives these names to programs. */
#define IMIP_SERVICE_NAMES \
	"calendar calendars calendar-notification calendar-noreply caldav invitations invitations-noreply noreply " \
	"no-reply no_reply donotreply do-not-reply nextcloud owncloud"
/* In domains that begin with these labels, a customer might have such a name. */
#define IMIP_PUBLIC_PROVIDERS \
	"gmail googlemail outlook hotmail live msn yahoo ymail aol icloud me mac gmx web mail t-online posteo mailbox " \
	"proton protonmail pm tuta tutanota fastmail zoho zohomail yandex qq 163 126 naver orange free libero seznam"

#define BINDING_HASH_BYTES 12
/* The offsets of a binding's fields. */
enum {
	BINDING_RANK,
	BINDING_PROOF,
	BINDING_ORGANIZER,
	BINDING_SENDER = BINDING_ORGANIZER + 2 * BINDING_HASH_BYTES,
	BINDING_SIZE = BINDING_SENDER + 2 * BINDING_HASH_BYTES
};
enum { SENT_BY_ANYONE = '1', SENT_BY_SERVICE, SENT_BY_ORGANIZER };

static struct bytes imip_domain_of(struct bytes address)
{
	return bytes_from(address, bytes_rfind(address, '@') + 1);
}

bool imip_is_provider_of(const struct imip_sender *sender, struct bytes address)
{
	static const struct {
		const char *senders, *domains;
	} providers[] = {
		{ "noreply@email.apple.com noreply@insideicloud.icloud.com", "imip.me.com icloud.com me.com mac.com" },
		{ "calendar-notification@google.com", "group.calendar.google.com gmail.com googlemail.com" },
	};

	for (size_t i = 0; i < sizeof(providers) / sizeof(providers[0]); i++) {
		if (words_have(bytes_of(providers[i].senders), sender->address) &&
		    words_have(bytes_of(providers[i].domains), imip_domain_of(address)))
			return sender->proof != IMIP_UNVERIFIED;
	}
	return false;
}

static bool is_calendar_service_of(const struct imip_sender *sender, struct bytes address)
{
	const struct bytes name = bytes_sub(sender->address, 0, bytes_rfind(sender->address, '@'));
	const struct bytes domain = imip_domain_of(sender->address);

	if (!bytes_equal_nocase(domain, imip_domain_of(address)))
		return imip_is_provider_of(sender, address);
	return sender->proof != IMIP_UNVERIFIED && words_have(BYTES_LIT(IMIP_SERVICE_NAMES), name) &&
	       !words_have(BYTES_LIT(IMIP_PUBLIC_PROVIDERS), bytes_sub(domain, 0, bytes_find(domain, '.')));
}

struct bytes imip_replier(const struct imip_sender *sender, const struct vcomponent *message, struct arena *a)
{
	const struct vcomponent *event = vobject_child(message, "VEVENT");
	const struct vproperty *line = vobject_property(event ? event : vobject_child(message, "VTODO"), "ATTENDEE");
	const struct bytes address = itip_address(line, a);

	if (address.n == 0 || vproperty_next_like(line) != NULL || !is_calendar_service_of(sender, address))
		return sender->address;
	return address;
}

static void add_binding_hash(struct buffer *to, struct bytes address, struct arena *a)
{
	uint8_t *lower = arena_alloc(a, address.n + 1), hash[SHA256_DIGEST_LENGTH];

	bytes_lower(lower, address);
	SHA256(lower, address.n, hash);
	buffer_add_hex(to, bytes_make(hash, BINDING_HASH_BYTES));
}

struct bytes imip_binding(const struct imip_sender *sender, struct bytes organizer, struct arena *a)
{
	struct buffer text = { 0 };

	if (bytes_equal_nocase(sender->address, organizer))
		buffer_add_u8(&text, SENT_BY_ORGANIZER);
	else
		buffer_add_u8(&text, is_calendar_service_of(sender, organizer) ? SENT_BY_SERVICE : SENT_BY_ANYONE);
	buffer_add_u8(&text, sender->proof == IMIP_VERIFIED ? 'v' : 'u');
	add_binding_hash(&text, organizer, a);
	add_binding_hash(&text, sender->address, a);
	return arena_adopt(a, &text);
}

static bool bindings_share(struct bytes a, struct bytes b, size_t field)
{
	return a.n == BINDING_SIZE &&
	       bytes_equal(bytes_sub(a, field, 2 * BINDING_HASH_BYTES), bytes_sub(b, field, 2 * BINDING_HASH_BYTES));
}

/* Only the stored copy counts, because a message can name anyone. */
static bool copy_names_sender(const struct imip_claim *c, struct arena *a)
{
	for (const struct vcomponent *part = c->copy->children; part != NULL; part = part->next) {
		const struct bytes deputy = vproperty_parameter(vobject_property(part, "ORGANIZER"), "SENT-BY");

		if (bytes_equal_nocase(itip_address(&(struct vproperty){ .value = deputy }, a), c->sender.address))
			return true;
	}
	return false;
}

static uint64_t sequence_of_component(const struct vcomponent *c)
{
	uint64_t sequence;

	return bytes_to_u64(bytes_trim(vobject_value(c, "SEQUENCE")), INT32_MAX, &sequence) ? sequence : 0;
}

/* The earlier sender must keep no influence, whether through SENT-BY or through a high SEQUENCE. */
static void take_over_meeting(struct imip_claim *c, struct bytes binding, struct arena *a)
{
	uint64_t lowest = INT32_MAX;

	for (const struct vcomponent *part = c->message->children; part != NULL; part = part->next) {
		if (!vcomponent_is(part, "VTIMEZONE") && sequence_of_component(part) < lowest)
			lowest = sequence_of_component(part);
	}
	for (struct vcomponent *part = c->copy->children; part != NULL; part = part->next) {
		struct vproperty *organizer = vobject_property(part, "ORGANIZER");

		if (organizer != NULL)
			vproperty_set_parameter(organizer, "SENT-BY", BYTES_NONE, a);
		if (sequence_of_component(part) > lowest)
			vobject_set(part, "SEQUENCE", bytes_of(arena_printf(a, "%u", (unsigned)lowest)), a);
	}
	c->binding = binding;
}

static bool claim_is_request(const struct imip_claim *c)
{
	return bytes_equal_nocase_str(vobject_value(c->message, "METHOD"), "REQUEST");
}

/* A client, an import or an earlier release has stored the copy. */
static const char *claim_unbound_copy(struct imip_claim *c, struct bytes offered, struct arena *a)
{
	if (offered.p[BINDING_RANK] == SENT_BY_ANYONE && !copy_names_sender(c, a) &&
	    !(c->precedes_copy && claim_is_request(c)))
		return "the sender is not the organizer, and the meeting's first sender is not known";
	c->binding = offered;
	return NULL;
}

static const char *claim_bound_copy(struct imip_claim *c, struct bytes offered, struct arena *a)
{
	const uint8_t rank = c->binding.p[BINDING_RANK];
	const bool was_verified = c->binding.p[BINDING_PROOF] == 'v', outranks = offered.p[BINDING_RANK] > rank;
	const bool is_same = bindings_share(c->binding, offered, BINDING_SENDER);
	/* A stranger with a verified address must not lock out an organizer whose domain has neither SPF nor DKIM. */
	const bool needs_no_proof = outranks && rank == SENT_BY_ANYONE && c->is_unanswered && claim_is_request(c);

	if (!outranks && !is_same && !copy_names_sender(c, a))
		return "the meeting came from another sender";
	if (was_verified && c->sender.proof == IMIP_UNVERIFIED && !needs_no_proof)
		return "the meeting came from a verified sender, but this mail is not verified";
	if (outranks || (is_same && !was_verified && c->sender.proof == IMIP_VERIFIED))
		take_over_meeting(c, offered, a);
	return NULL;
}

const char *imip_check_claim(struct imip_claim *c, struct arena *a)
{
	const struct bytes organizer = itip_organizer(c->message, a), offered = imip_binding(&c->sender, organizer, a);

	if (c->copy == NULL) {
		c->binding = offered;
		return NULL;
	}
	/* This also separates the customers of a service that has one address for all of them. */
	if (!bytes_equal_nocase(organizer, itip_organizer(c->copy, a)))
		return "the meeting with this UID has another organizer";
	return bindings_share(c->binding, offered, BINDING_ORGANIZER) ? claim_bound_copy(c, offered, a)
	                                                              : claim_unbound_copy(c, offered, a);
}
