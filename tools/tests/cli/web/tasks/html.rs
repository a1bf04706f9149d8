//! Reads the server's HTML, in which every attribute has double quotes and all text is escaped.

fn unescaped(text: &str) -> String {
    text.replace("&lt;", "<").replace("&gt;", ">").replace("&quot;", "\"").replace("&amp;", "&")
}

/// The values of all attributes with this name.
pub fn attributes(html: &str, name: &str) -> Vec<String> {
    let start = format!(" {name}=\"");
    html.split(&start).skip(1).map(|rest| unescaped(rest.split('"').next().unwrap())).collect()
}

/// The first element with this attribute, including its tags.
pub fn element_with<'a>(html: &'a str, attribute: &str) -> &'a str {
    let found = html.find(attribute).unwrap_or_else(|| panic!("no {attribute} in {html}"));
    let html = &html[html[..found].rfind('<').unwrap()..];
    let tag = html[1..].split(' ').next().unwrap();
    let open = format!("<{tag}");
    let close = format!("</{tag}>");
    let is_closed =
        |end: &usize| html[..*end].matches(&open).count() == html[..*end].matches(&close).count();
    let end = html.match_indices(&close).map(|(at, _)| at + close.len()).find(is_closed);
    &html[..end.unwrap_or_else(|| html.find('>').unwrap() + 1)]
}

pub fn element<'a>(html: &'a str, id: &str) -> &'a str {
    element_with(html, &format!(" id=\"{id}\""))
}

/// The text that a browser shows for the element with this id.
pub fn text(html: &str, id: &str) -> String {
    let parts = element(html, id).split('<');
    unescaped(&parts.filter_map(|part| Some(part.split_once('>')?.1)).collect::<String>())
}

/// The value of the first input with this name.
pub fn input(html: &str, name: &str) -> String {
    attributes(element_with(html, &format!(" name=\"{name}\"")), "value").remove(0)
}
