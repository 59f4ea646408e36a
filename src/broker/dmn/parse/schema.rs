//! The structure that DMN 1.1 to 1.5 prescribe, in the notation of [`beegate_xml::Schema`].
//!
//! One table serves all versions, so it allows what any of them allows.

use std::sync::LazyLock;

use beegate_xml::Schema;
use roxmltree::Document;

use crate::error::DmnError;

/// Validates a document.
pub(super) fn validate(document: &Document<'_>) -> Result<(), DmnError> {
    const PREFIX: &str = "www.omg.org/spec/DMN/";
    static SCHEMA: LazyLock<Schema> = LazyLock::new(|| Schema::new(PREFIX, TABLE));
    let namespace = document.root_element().tag_name().namespace().unwrap_or("");
    if !namespace.contains(PREFIX) {
        return Err(DmnError::Xml(format!("'{namespace}' is not a DMN namespace")));
    }
    Ok(SCHEMA.validate(document)?)
}

const TABLE: &str = "
description text question allowedAnswers: #text
extensionElements: #foreign
import itemDefinition elementCollection importedValues annotation annotationEntry DMNDI: #open
-artifact -businessContext: #open
association group textAnnotation < artifact:
performanceIndicator organizationUnit < businessContext:
requiredDecision requiredInput requiredKnowledge requiredAuthority: @href!
supportedObjective impactedPerformanceIndicator decisionMaker decisionOwner: @href!
usingProcess usingTask: @href!

-element: @id=ID @label description? extensionElements?
-named < element: @name!
definitions < named: @namespace! @expressionLanguage @typeLanguage @exporter @exporterVersion
  import* itemDefinition* drgElement* artifact* elementCollection* businessContext* DMNDI?
variable formalParameter parameter column < named: @typeRef
informationRequirement < element: requiredDecision? requiredInput?
knowledgeRequirement < element: requiredKnowledge
authorityRequirement < element: requiredDecision? requiredInput? requiredAuthority?
-drgElement < named:
decisionService knowledgeSource < drgElement: #open
inputData < drgElement: variable?
businessKnowledgeModel < drgElement: variable? encapsulatedLogic? variable? knowledgeRequirement*
  authorityRequirement*
decision < drgElement: question? allowedAnswers? variable? informationRequirement*
  knowledgeRequirement* authorityRequirement* supportedObjective* impactedPerformanceIndicator*
  decisionMaker* decisionOwner* usingProcess* usingTask* expression?

-expression < element: @typeRef
conditional filter for some every < expression: #open
literalExpression < expression: @expressionLanguage text? importedValues?
inputExpression outputEntry defaultOutputEntry < element: @typeRef @expressionLanguage text?
  importedValues?
inputEntry inputValues outputValues < element: @typeRef @expressionLanguage text
context < expression: contextEntry*
contextEntry < element: variable? expression
list < expression: expression*
relation < expression: column* row*
row < element: @typeRef expression*
invocation < expression: expression? binding*
binding: parameter expression?
functionDefinition < expression: @kind formalParameter* expression?
encapsulatedLogic < element: @typeRef @kind formalParameter* expression?
decisionTable < expression: @hitPolicy=UNIQUE,FIRST,PRIORITY,ANY,COLLECT,RULE_ORDER,OUTPUT_ORDER
  @aggregation=SUM,COUNT,MIN,MAX @preferredOrientation @outputLabel input* output+ annotation* rule*
input < element: inputExpression inputValues?
output < element: @name @typeRef outputValues? defaultOutputEntry?
rule < element: inputEntry* outputEntry+ annotationEntry*
";
