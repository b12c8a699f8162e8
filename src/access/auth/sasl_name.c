/* sasl_name.c - fields and names of a GS2 header. */
#include "sasl_name.h"

bool sasl_name_decode(struct bytes text, struct buffer *to)
{
	for (size_t i = 0; i < text.n; i++) {
		struct bytes code = bytes_sub(text, i, 3);

		if (text.p[i] != '=') {
			buffer_add_u8(to, text.p[i]);
		} else if (bytes_equal_str(code, "=2C") || bytes_equal_str(code, "=3D")) {
			buffer_add_u8(to, code.p[2] == 'C' ? ',' : '=');
			i += 2;
		} else {
			return false;
		}
	}
	return text.n > 0;
}
