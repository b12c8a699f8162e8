/* fuzz_vcard.c - the input is a JSContact patch on one line, and a file of cards. */
#include "fuzz.h"
#include "jmap_patch.h"
#include "jscontact.h"
#include "vcard.h"
#include "vcard_line.h"

/* What is written must be one card again. */
static struct vcomponent *read_back(const struct vcomponent *card, struct arena *a)
{
	struct buffer text = { 0 };
	struct vcomponent *copy;
	struct fault why;

	vobject_write(&text, card);
	copy = vobject_parse(vcard_keep(&text, a), a, &why);
	FUZZ_CHECK(copy != NULL && (copy->children == NULL || card->children != NULL));
	return copy;
}

static void check_update(struct vcomponent *card, json_t *patch, struct arena *a)
{
	json_t *object = jscontact_read(card, NULL);
	struct bytes path;

	if (patch != NULL && jmap_patch_apply(object, patch, &path) == NULL &&
	    jscontact_write(card, object, a) == NULL) {
		json_decref(jscontact_read(read_back(card, a), NULL));
	}
	json_decref(object);
}

static void check_copy(const struct vcomponent *card, struct arena *a)
{
	struct vcomponent *copy = jscontact_new_vcard(a);
	json_t *object = jscontact_read(card, NULL);

	if (jscontact_write(copy, object, a) == NULL)
		(void)read_back(copy, a);
	json_decref(object);
}

static bool check_card(void *patch, struct bytes resource)
{
	struct arena a = { 0 };
	struct fault why;
	struct vcomponent *card = vobject_parse(resource, &a, &why), *converted;
	struct resource_facts facts;
	struct dav_refusal refusal;
	json_t *own_patch = json_deep_copy(patch);

	FUZZ_CHECK(card != NULL);
	(void)vcard_examine(card, &facts, &refusal);
	fuzz_touch(facts.uid);
	converted = vcomponent_copy(card, &a);
	vcard_convert(converted, vcard_version_of(card) == VCARD_4 ? VCARD_3 : VCARD_4, &a);
	(void)read_back(converted, &a);
	check_copy(card, &a);
	check_update(card, own_patch, &a);
	json_decref(own_patch);
	arena_fini(&a);
	return true;
}

static bool check_item(void *patch, const struct vfile_item *item, struct bytes resource)
{
	return item->problem != NULL || check_card(patch, resource);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct bytes in = bytes_make(data, size);
	const struct bytes line = fuzz_take_line(&in);
	json_t *patch = json_loadb((const char *)line.p, line.n, JSON_ALLOW_NUL, NULL);
	struct arena a = { 0 };
	struct fault why;
	struct vcomponent *unrepaired = vobject_parse(in, &a, &why);

	(void)vcard_split(in, check_item, patch, &why);
	if (vcomponent_is(unrepaired, "VCARD"))
		check_update(unrepaired, patch, &a);
	json_decref(patch);
	arena_fini(&a);
	return 0;
}
