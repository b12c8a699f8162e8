/* jmap_pointer.c - a result is charged in full although it is shared, because it will be written out in full. */
#include "jmap_pointer.h"

#include "buffer.h"

static bool charge_value(struct jmap_pointer_budget *b, size_t bytes)
{
	if (b->is_spent || b->values == 0 || b->bytes < bytes) {
		b->is_spent = true;
		return false;
	}
	b->values--;
	b->bytes -= bytes;
	return true;
}

static bool charge_tree(struct jmap_pointer_budget *b, json_t *value, size_t key_length)
{
	if (!charge_value(b, key_length + json_string_length(value)))
		return false;
	for (size_t i = 0; i < json_array_size(value); i++) {
		if (!charge_tree(b, json_array_get(value, i), 0))
			return false;
	}
	for (void *it = json_object_iter(value); it != NULL; it = json_object_iter_next(value, it)) {
		if (!charge_tree(b, json_object_iter_value(it), json_object_iter_key_len(it)))
			return false;
	}
	return true;
}

static json_t *member_at_token(const json_t *object, struct bytes token)
{
	struct buffer key = { 0 };
	json_t *member = NULL;
	size_t i = 0;

	for (; i < token.n; i++) {
		if (token.p[i] != '~')
			buffer_add_u8(&key, token.p[i]);
		else if (i + 1 < token.n && (token.p[i + 1] == '0' || token.p[i + 1] == '1'))
			buffer_add_u8(&key, token.p[++i] == '0' ? '~' : '/');
		else
			break;
	}
	if (i == token.n)
		member = json_object_getn(object, key.n > 0 ? (const char *)key.p : "", key.n);
	buffer_fini(&key);
	return member;
}

static json_t *item_at_token(const json_t *array, struct bytes token)
{
	uint64_t index;

	if (!bytes_to_u64(token, SIZE_MAX, &index) || (token.n > 1 && token.p[0] == '0'))
		return NULL;
	return json_array_get(array, (size_t)index);
}

/* A PATH without "*" sets *SINGLE_R, unless that is NULL. All other results are appended to the array TO, and arrays
 * among them are flattened. */
static bool collect_results(json_t *to, json_t *value, struct bytes path, struct jmap_pointer_budget *budget,
                            json_t **single_r)
{
	while (value != NULL && path.n > 0) {
		const struct bytes token = bytes_sub(path, 1, bytes_find(bytes_from(path, 1), '/'));

		if (path.p[0] != '/' || !charge_value(budget, token.n))
			return false;
		path = bytes_from(path, token.n + 1);
		if (json_is_array(value) && bytes_equal_str(token, "*")) {
			for (size_t i = 0; i < json_array_size(value); i++) {
				if (!collect_results(to, json_array_get(value, i), path, budget, NULL))
					return false;
			}
			return true;
		}
		value = json_is_array(value) ? item_at_token(value, token) : member_at_token(value, token);
	}
	if (value == NULL || !charge_tree(budget, value, 0))
		return false;
	if (single_r != NULL)
		*single_r = value;
	else if (json_is_array(value))
		(void)json_array_extend(to, value);
	else
		(void)json_array_append(to, value);
	return true;
}

json_t *jmap_pointer_evaluate(json_t *value, struct bytes path, struct jmap_pointer_budget *budget)
{
	json_t *list = json_array(), *result = list;

	result = collect_results(list, value, path, budget, &result) ? json_incref(result) : NULL;
	json_decref(list);
	return result;
}
