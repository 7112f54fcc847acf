//! The category of a report on the command line.

use stentor_proto::v1::ReportCategory;

/// Parses a category such as `spam`.
pub fn report_category(text: &str) -> Result<ReportCategory, String> {
    let category = ReportCategory::from_str_name(&format!("REPORT_CATEGORY_{}", text.to_ascii_uppercase()));
    let category = category.filter(|category| *category != ReportCategory::Unspecified);
    category.ok_or_else(|| "expected spam, harassment, hate, violence, sexual, illegal or other".into())
}
