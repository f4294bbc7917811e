// A LayoutSchema is the schema of one stored value, made from its layout, so that MessageJson can show a
// struct that this program lacks. A layout does not tell the width of an integer, a string from bytes, or a
// map from a list of pairs. For each field the schema has the most readable type that keeps all of its
// values. It has no functions, so it cannot read or write a value in memory. Immutable.

#ifndef QUERN_ADMIN_SRC_JSON_LAYOUT_SCHEMA_H_
#define QUERN_ADMIN_SRC_JSON_LAYOUT_SCHEMA_H_

#include <deque>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "json/schema_descriptors.h"
#include "quern/runtime/internal/layout.h"
#include "quern/runtime/internal/schema.h"
#include "quern/runtime/status.h"

namespace quern::admin {

// Returns true for UTF-8 without control characters other than tabs and line breaks.
bool IsReadableText(std::string_view bytes);

class LayoutSchema {
 public:
  //   DATA_LOSS  The layout or the value is malformed.
  static StatusOr<std::unique_ptr<LayoutSchema>> For(const internal::DescribedValue& stored);

  LayoutSchema(const LayoutSchema&) = delete;
  LayoutSchema& operator=(const LayoutSchema&) = delete;

  const internal::Schema& schema() const { return nodes_.front(); }
  const http::NamesOfStructs& names() const { return names_; }

  // Returns sentences on the fields whose JSON is not what their type suggests.
  const std::vector<std::string>& notes() const { return notes_; }

 private:
  class Survey;

  LayoutSchema(const internal::Layout& layout, const Survey& survey);

  std::vector<internal::Schema> nodes_;  // as in the layout
  std::vector<std::vector<internal::SchemaField>> fields_;
  std::deque<internal::Schema> parts_;  // of the fields that are no node
  http::NamesOfStructs names_;
  std::vector<std::string> notes_;
};

}  // namespace quern::admin

#endif  // QUERN_ADMIN_SRC_JSON_LAYOUT_SCHEMA_H_
