/* fuzz_ledger.c - the stored forms of a JMAP ledger: 'i' and the root of an image, or any other byte and a log. The
 * image of an accepted log must open. */
#include "fuzz.h"
#include "ledger_private.h"

/* ledger_read_fn. */
static bool copy_page(void *source, uint32_t table, uint32_t page, uint8_t *to)
{
	struct bytes stored;

	if (source == NULL)
		return false;
	stored = ledger_page_bytes(ledger_read_page(source, table, page));
	memcpy(to, stored.p, stored.n);
	return true;
}

static bool open_image(struct bytes root, struct ledger_pages *source)
{
	struct ledger_content c;
	bool ok;

	ledger_content_init(&c);
	ok = ledger_open_image(&c, root, copy_page, source);
	for (uint32_t type = 0; ok && type < c.type_count; type++)
		(void)ledger_items(&c, type);
	ledger_content_fini(&c);
	return ok;
}

static void replay_log(struct bytes log)
{
	struct ledger_content c;
	struct buffer root = { 0 };

	ledger_content_init(&c);
	if (ledger_replay(&c, log)) {
		ledger_make_image(&c, c.l.folder_count - 1, &root);
		FUZZ_CHECK(open_image(buffer_bytes(&root), &c.l.pages));
	}
	buffer_fini(&root);
	ledger_content_fini(&c);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct bytes in = bytes_make(data, size);

	if (fuzz_take_byte(&in) == 'i')
		(void)open_image(in, NULL);
	else
		replay_log(in);
	return 0;
}
