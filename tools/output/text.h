// Text for people at a terminal. Names, keys and messages come from users, so they pass Printable()
// before they are shown. Pure functions.

#ifndef QUERN_TOOLS_OUTPUT_TEXT_H_
#define QUERN_TOOLS_OUTPUT_TEXT_H_

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

namespace quern::tools {

// Returns `text` with escapes such as \n, \x1b and \u202e in place of control characters, characters
// that change the direction of writing, and bytes that are not UTF-8.
std::string Printable(std::string_view text);

// The same for each line of `text`; the line breaks stay.
std::string PrintableLines(std::string_view text);

// The same for valid JSON, whose meaning stays.
std::string PrintableJson(std::string_view json);

// Returns JSON that has no blanks between its tokens with one value per line.
std::string IndentedJson(std::string_view json);

// Returns the number of columns that printable text takes on a terminal.
size_t ColumnsOf(std::string_view text);

// Breaks printable text into at least one line of at most `columns`, at spaces if possible. With 0
// columns there is no limit.
std::vector<std::string> Wrap(std::string_view text, size_t columns);

// Returns a paragraph of printable text whose first line begins with `lead`. The others are indented.
std::string Paragraph(std::string_view lead, std::string_view text, size_t columns);

// Returns `word` so that a shell takes it as one word, without expanding anything.
std::string ShellWord(std::string_view word);

// Return "1234", "1 node" or "2 nodes", "0.31ms" or "9m41s", and "12.3MiB".
std::string CountText(double count);
std::string CountText(double count, std::string_view noun);
std::string MillisText(double milliseconds);
std::string BytesText(double bytes);

}  // namespace quern::tools

#endif  // QUERN_TOOLS_OUTPUT_TEXT_H_
