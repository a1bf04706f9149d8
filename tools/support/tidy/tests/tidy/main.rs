//! Checks coding rules that the compiler does not check, by searching the source text.
//!
//! The rules concern the order of dependencies between packages, modules and files, the content of
//! `mod.rs` files, the length of test names, packed statements, the width and first words of
//! comments, the definitions of terms, private words, the place of `unsafe`, and the lints of
//! packages with unsafe code. Each rule is a function that returns a list of complaints. A test for
//! each rule checks that it finds a violation.
#![allow(clippy::expect_used, clippy::indexing_slicing, reason = "tests fail by panicking")]

mod cycles;
mod defects;
mod density;
mod feature_pairs;
mod hints;
mod ignored_tests;
mod imports;
mod manifests;
mod modules;
mod packages;
mod private_words;
mod source;
mod terms;
mod test_names;
mod type_names;
mod verdicts;
mod words;

use source::workspace;

/// Prints all complaints at once, so that one run shows everything.
fn demand_none(complaints: &[String]) {
    assert!(complaints.is_empty(), "\n{}\n", complaints.join("\n"));
}

#[test]
fn packages_depend_one_way() {
    demand_none(&manifests::package_order(&workspace()));
}

#[test]
fn packages_are_named_after_their_folders() {
    demand_none(&packages::misnamed(&source::texts()));
}

#[test]
fn packages_are_imported_under_their_names() {
    demand_none(&packages::disguised(&source::all()));
}

#[test]
fn lowest_packages_know_no_queues_groups_or_problems() {
    demand_none(&packages::misplaced_subjects(&source::all()));
}

#[test]
fn storage_is_tested_without_tls_and_tokio() {
    let lock_file = std::fs::read_to_string(workspace().join("Cargo.lock")).expect("a lock file");
    demand_none(&packages::heavy_storage_tests(&lock_file));
}

#[test]
fn no_type_borrows_all_groups() {
    demand_none(&packages::borrowers_of_groups(&source::all()));
}

#[test]
fn product_depends_on_no_support_package() {
    demand_none(&manifests::support_in_product(&workspace()));
}

#[test]
fn packages_with_unsafe_code_repeat_the_workspace_lints() {
    demand_none(&manifests::repeated_lints(&workspace()));
}

#[test]
fn modules_use_lower_layers_only() {
    let files = source::all();
    demand_none(&modules::unread_packages(&files));
    demand_none(&modules::layer_order(&files));
}

#[test]
fn frontends_see_the_metadata_only_through_a_view() {
    demand_none(&modules::images_in_frontends(&source::all()));
}

#[test]
fn files_form_no_new_cycle() {
    demand_none(&cycles::new_cycles(&source::all()));
}

#[test]
fn mod_files_contain_no_code() {
    let files = source::all();
    assert!(files.len() > 100, "the workspace's files were not found");
    demand_none(&modules::mod_files(&files));
}

#[test]
fn every_file_has_opening_docs() {
    demand_none(&modules::opening_docs(&source::all()));
}

#[test]
fn test_names_have_at_most_60_characters() {
    demand_none(&test_names::too_long(&source::all()));
}

#[test]
fn no_name_belongs_to_many_types() {
    let released_api = std::fs::read_to_string(workspace().join(type_names::RELEASED_API));
    let released_api = released_api.expect("the recorded API");
    demand_none(&type_names::shared_too_widely(&source::all(), &released_api));
}

#[test]
fn no_partition_is_called_at() {
    demand_none(&type_names::partitions_called_at(&source::all()));
}

#[test]
fn slow_tier_knows_each_reason_to_ignore_a_test() {
    let script = std::fs::read_to_string(workspace().join(ignored_tests::SCRIPT));
    let script = script.expect("the script of the slow tier");
    demand_none(&ignored_tests::unknown_reasons(&source::all(), &script));
}

#[test]
fn comments_begin_with_a_noun() {
    demand_none(&words::comments_without_noun(&source::all()));
}

#[test]
fn no_text_uses_a_private_word() {
    demand_none(&private_words::used(&source::texts()));
}

#[test]
fn each_term_is_defined_once() {
    let glossary = std::fs::read_to_string(workspace().join(terms::GLOSSARY));
    let glossary = glossary.expect("the glossary");
    demand_none(&terms::defined_twice(&source::all(), &glossary));
}

#[test]
fn comments_are_no_wider_than_the_code() {
    demand_none(&density::wide_comments(&source::all()));
}

#[test]
fn each_value_has_a_statement_of_its_own() {
    demand_none(&density::packed_statements(&source::all()));
}

#[test]
fn commands_in_messages_quote_their_names() {
    demand_none(&hints::unquoted(&source::all()));
}

#[test]
fn unsafe_code_is_only_in_its_file() {
    demand_none(&words::misplaced_unsafe(&source::all()));
}

#[test]
fn no_text_names_a_machine_or_a_registry() {
    demand_none(&words::places(&source::texts()));
}

#[test]
fn planted_defects_stand_alone() {
    demand_none(&defects::misplaced(&source::all()));
}

#[test]
fn every_planted_defect_has_a_test() {
    demand_none(&defects::untested(&source::all()));
}

#[test]
fn every_code_of_a_verdict_has_a_test() {
    demand_none(&verdicts::untested(&source::all()));
}

#[test]
fn every_pair_of_features_has_a_test() {
    demand_none(&feature_pairs::untested(&source::texts()));
}
