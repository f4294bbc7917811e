// A JSON text as a flat tree. Numbers keep their digits, so none is rounded, and objects keep repeated keys.
// A value type.

#ifndef QUERN_HTTP_SRC_JSON_JSON_TREE_H_
#define QUERN_HTTP_SRC_JSON_JSON_TREE_H_

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "quern/runtime/status.h"

namespace quern::http {

class JsonTree {
 public:
  enum class Type : uint8_t { kNull, kBool, kNumber, kString, kList, kObject };

  // The children of a node follow it, each with its own children.
  struct Node {
    const Node* begin() const { return this + 1; }
    const Node* end() const { return this + size; }  // also its next sibling

    Type type;
    uint32_t size;  // of the subtree, in nodes
    // The key is between the first two of these offsets, and the text between the last two.
    uint32_t key;
    uint32_t text;
    uint32_t text_end;
  };

  // Parses a text of less than 2 GiB. It may begin with a byte order mark.
  //   INVALID_ARGUMENT  It is no JSON in UTF-8, or nested deeper than kJsonDepthMax.
  static StatusOr<JsonTree> Parse(std::string_view bytes);

  // Adds a member to the root, which must be an object. Only a list has several texts, of the type `element`.
  void AddMember(std::string_view key, Type type, std::span<const std::string> texts,
                 Type element = Type::kString) {
    const size_t member = nodes_.size();
    texts_ += key;
    AddNode(type, type == Type::kList ? "" : texts.front());
    for (size_t i = 0; type == Type::kList && i < texts.size(); ++i) AddNode(element, texts[i]);
    nodes_[member].size = static_cast<uint32_t>(nodes_.size() - member);
    nodes_.front().size = static_cast<uint32_t>(nodes_.size());
  }

  const Node& root() const { return nodes_.front(); }
  std::string_view KeyOf(const Node& node) const {
    return std::string_view(texts_).substr(node.key, node.text - node.key);
  }
  // Returns the content of a string, or a number or bool as it is written.
  std::string_view TextOf(const Node& node) const {
    return std::string_view(texts_).substr(node.text, node.text_end - node.text);
  }

 private:
  class Builder;

  // The key of the node ends texts_.
  void AddNode(Type type, std::string_view text) {
    const uint32_t key = nodes_.empty() ? 0 : nodes_.back().text_end;
    const auto begin = static_cast<uint32_t>(texts_.size());
    texts_ += text;
    nodes_.push_back({type, 1, key, begin, static_cast<uint32_t>(texts_.size())});
  }

  std::vector<Node> nodes_;
  std::string texts_;
};

}  // namespace quern::http

#endif  // QUERN_HTTP_SRC_JSON_JSON_TREE_H_
