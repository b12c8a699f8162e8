/* fe_imap_again.c - follows an answer as it comes, and compares it with what the client has of an earlier attempt. */
#include "fe_imap_again.h"

/* "* 12 FETCH (" or "* 12 UIDFETCH (": 12. 0: another response. */
static uint32_t fetch_number(struct bytes text)
{
	struct bytes rest = bytes_from(text, 2);
	uint64_t number;

	if (!bytes_starts(text, BYTES_LIT("* ")) || !bytes_to_u64(bytes_cut(&rest, ' '), UINT32_MAX, &number))
		return 0;
	return bytes_starts_nocase(rest, BYTES_LIT("FETCH (")) || bytes_starts_nocase(rest, BYTES_LIT("UIDFETCH ("))
	               ? (uint32_t)number
	               : 0;
}

static void begin(struct fe_answer *a, struct bytes text)
{
	uint32_t number = fetch_number(text);

	a->now.is_cut = true;
	a->now.cut_number = number;
	a->now.literals = 0;
	if (number != 0 ? a->client.low <= number && number <= a->client.high : a->now.others < a->client.others)
		a->state = FE_ANSWER_DROPPING;
	else if (a->client.is_cut && number == a->client.cut_number)
		a->state = FE_ANSWER_SEEKING;
	else
		a->state = FE_ANSWER_PASSING;
}

static void end(struct fe_answer *a)
{
	uint32_t number = a->now.cut_number;

	a->now.is_cut = false;
	if (number == 0) {
		a->now.others++;
		return;
	}
	if (a->now.low == 0 || number < a->now.low)
		a->now.low = number;
	if (number > a->now.high)
		a->now.high = number;
}

/* The client has all up to here. */
static void note_client(struct fe_answer *a)
{
	struct fe_passed before = a->client;

	a->client = a->now;
	if (before.low != 0 && (a->client.low == 0 || before.low < a->client.low))
		a->client.low = before.low;
	if (a->client.high < before.high)
		a->client.high = before.high;
	if (a->client.others < before.others)
		a->client.others = before.others;
}

enum fe_again fe_answer_segment(struct fe_answer *a, const struct fe_segment *seg)
{
	bool was_passing;

	if (seg->is_first)
		begin(a, seg->text);
	was_passing = a->state == FE_ANSWER_PASSING;
	/* The message whose response was cut is gone, or has fewer literals. */
	if ((seg->is_first && was_passing && a->client.is_cut) || (!seg->has_more && a->state == FE_ANSWER_SEEKING))
		return FE_AGAIN_FAIL;
	a->now.is_in_text = seg->is_piece;
	if (!seg->has_more) {
		end(a);
	} else if (!seg->is_piece) {
		a->now.literals++;
		a->now.size = seg->literal;
		a->now.at = 0;
		if (a->state == FE_ANSWER_SEEKING && a->now.literals == a->client.literals) {
			if (seg->literal != a->client.size)
				return FE_AGAIN_FAIL;
			if (seg->literal == 0)
				a->state = FE_ANSWER_PASSING;
		}
	}
	if (was_passing)
		note_client(a);
	return was_passing ? FE_AGAIN_PASS : FE_AGAIN_DROP;
}

void fe_answer_literal(struct fe_answer *a, struct bytes *piece)
{
	uint64_t from = a->now.at;

	a->now.at += piece->n;
	if (a->state == FE_ANSWER_PASSING) {
		a->client.at = a->now.at;
	} else if (a->state == FE_ANSWER_DROPPING || a->now.literals != a->client.literals) {
		piece->n = 0;
	} else {
		*piece = bytes_from(*piece, (size_t)(a->client.at - from));
		if (a->now.at > a->client.at || a->now.at == a->now.size) {
			a->state = FE_ANSWER_PASSING;
			a->client.at = a->now.at;
		}
	}
}

bool fe_answer_lost(struct fe_answer *a)
{
	a->now = (struct fe_passed){ 0 };
	a->state = FE_ANSWER_PASSING;
	return !a->client.is_cut || !a->client.is_in_text;
}

bool fe_answer_is_whole(const struct fe_answer *a)
{
	return !a->client.is_cut;
}
